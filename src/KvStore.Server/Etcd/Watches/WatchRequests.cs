using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using KvStore.Storage.Engine;
using static KvStore.Etcd.V3.WatchCreateRequest.Types;

namespace KvStore.Server.Etcd.Watches;

/// <summary>
/// Performs the asynchronous steps of a watch request: authorization, the read index and opening the watch.
/// </summary>
/// <param name="access">Null if authorization is off.</param>
internal sealed class WatchRequests(WatchPath watchPath, EtcdKeyspace keyspace, EtcdRevisions revisions,
    EtcdHeaders headers, WatchAccess? access, RequestContext context)
{
    private static readonly ByteString FirstKey = ByteString.CopyFrom(0);

    /// <summary>Returns null for a request of an unknown kind, which etcd ignores.</summary>
    /// <exception cref="NodeException">This node cannot serve the stream at the moment.</exception>
    public async ValueTask<PreparedWatchRequest?> PrepareAsync(WatchRequest request, Action<EtcdWatch> hasNews,
        CancellationToken cancellationToken) => request.RequestUnionCase switch
    {
        WatchRequest.RequestUnionOneofCase.CreateRequest =>
            await OpenAsync(new EtcdWatch(request.CreateRequest, hasNews), cancellationToken).ConfigureAwait(false),
        WatchRequest.RequestUnionOneofCase.CancelRequest =>
            new PreparedWatchRequest.Cancel(request.CancelRequest.WatchId),
        // Ignore the progress request of a caller without any permission in the keyspace, because such a caller has no
        // watches.
        WatchRequest.RequestUnionOneofCase.ProgressRequest when headers.MayInspect(keyspace) =>
            new PreparedWatchRequest.Progress(await revisions.ReadAsync(keyspace, cancellationToken)
                .ConfigureAwait(false)),
        _ => null,
    };

    /// <summary>
    /// Returns the cancel reason for an error that is final for one watch, in the form that Go's client recognizes.
    /// Returns null for an error after which the client should resume all its watches on a new stream.
    /// </summary>
    public string? ReasonOf(NodeError error)
    {
        if (error.Code is not (NodeErrorCode.PermissionDenied or NodeErrorCode.Unauthenticated
            or NodeErrorCode.TokenExpired or NodeErrorCode.InvalidArgument or NodeErrorCode.ResourceExhausted))
            return null;
        return ReasonOf(EtcdErrors.Translate(error, context).Status);
    }

    /// <summary>Whether the revision before a watch's start has been compacted.</summary>
    public bool StartsAtCompaction(EtcdWatch watch) => watch.Request.StartRevision == revisions.Compacted(keyspace);

    public static string ReasonOf(Status status) => $"rpc error: code = {status.StatusCode} desc = {status.Detail}";

    private async ValueTask<PreparedWatchRequest> OpenAsync(EtcdWatch watch, CancellationToken cancellationToken)
    {
        var request = watch.Request;
        if (request.StartRevision < 0) return new PreparedWatchRequest.Refuse(EtcdError.Compacted.Status.Detail);
        var interval = new EtcdInterval(request.Key.IsEmpty ? FirstKey : request.Key, request.RangeEnd);
        if (interval.IsEmpty) return new PreparedWatchRequest.Refuse("mvcc: watcher range is empty");
        var query = QueryOf(request, interval);
        try
        {
            if (access is not null)
                watch.Admission = await access.AdmitAsync(query, cancellationToken).ConfigureAwait(false);
            var source = await watchPath.OpenAsync(query, watch, cancellationToken).ConfigureAwait(false);
            watch.Attach(source);
            return new PreparedWatchRequest.Create(watch);
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.Compacted)
        {
            return new PreparedWatchRequest.Create(watch, e.Error);
        }
        catch (NodeException e) when (ReasonOf(e.Error) is { } reason)
        {
            return new PreparedWatchRequest.Refuse(reason);
        }
    }

    private WatchQuery QueryOf(WatchCreateRequest request, EtcdInterval interval)
    {
        var kinds = (request.Filters.Contains(FilterType.Noput) ? WatchKinds.None : WatchKinds.Puts)
            | (request.Filters.Contains(FilterType.Nodelete) ? WatchKinds.None : WatchKinds.Deletes);
        return new WatchQuery(keyspace.Route, interval.Key.Memory,
            interval.IsSingleKey ? (byte[])[.. interval.Key.Span, 0] : interval.End.Memory,
            request.StartRevision == 0 ? null : new Revision((ulong)request.StartRevision), kinds,
            request.PrevKv ? PreviousValueMode.Included : PreviousValueMode.Omitted)
        {
            AllowsFuture = true, AllowsNoEvents = true,
        };
    }
}
