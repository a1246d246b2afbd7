using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>
/// Reads one range at one revision from one of its replicas, and goes on at another one when that fails.
/// </summary>
internal sealed class RangeReading(Dispatcher dispatcher, KvRangePlace range, KvClientOptions options)
{
    private string What => $"read range {range.Id}";

    public async IAsyncEnumerable<KvRangePart> ReadAsync(ulong revision, KvBytes start,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var deadline = dispatcher.DeadlineAfter(options.Timeout);
        for (var attempt = 0; ; attempt++)
        {
            using var call = Call(attempt, revision, start, cancellationToken);
            Failure? failure = null;
            while (call is not null)
            {
                (var part, failure) = await NextAsync(call, cancellationToken).ConfigureAwait(false);
                if (failure is not null) break;
                if (part is null) yield break;
                if (part.Entries.Count > 0) start = KvRange.Single(part.Entries[^1].Key).End;
                revision = part.Revision;
                yield return part;
                deadline = dispatcher.DeadlineAfter(options.Timeout);
            }
            failure ??= new Failure(ErrorCode.Unavailable, "no replica of the range is known");
            if (failure.Denied || failure.Code is not (ErrorCode.Unavailable or ErrorCode.NotLeader
                or ErrorCode.DeadlineExceeded or ErrorCode.ResourceExhausted) || dispatcher.Now >= deadline)
                throw FailureTranslation.ToException(failure, $"{What}: {failure.Message}", KvOutcome.NotApplied);
            await dispatcher.Topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            await Task.Delay(dispatcher.Pause(attempt), options.TimeProvider, cancellationToken).ConfigureAwait(false);
        }
    }

    private AsyncServerStreamingCall<ReadRangeResponse>? Call(int attempt, ulong revision, KvBytes start,
        CancellationToken cancellationToken)
    {
        var route = dispatcher.Topology.Current.Ranges.FirstOrDefault(known => known.RangeId == range.Id);
        if (route is null) return null;
        var replica = dispatcher.NodeFor(route, ReplicaChoice.Any, attempt);
        if (dispatcher.Paths.To(route.Group, replica, attempt)?.Connection is not { } node) return null;
        var request = new ReadRangeRequest
        {
            Route = new Route { RangeId = range.Id, Epoch = range.Epoch }, Revision = revision,
            Start = UnsafeByteOperations.UnsafeWrap(start.Memory),
        };
        return new Backup.BackupClient(node.Invoker).ReadRange(request, cancellationToken: cancellationToken);
    }

    private async Task<(KvRangePart? Part, Failure? Failure)> NextAsync(
        AsyncServerStreamingCall<ReadRangeResponse> call, CancellationToken cancellationToken)
    {
        try
        {
            var next = call.ResponseStream.MoveNext(cancellationToken);
            if (!await next.WaitAsync(options.Timeout, options.TimeProvider, cancellationToken).ConfigureAwait(false))
                return default;
        }
        catch (TimeoutException)
        {
            return (null,
                new Failure(ErrorCode.DeadlineExceeded,
                    $"no answer within {FailureTranslation.Seconds(options.Timeout)}"));
        }
        catch (Exception e) when (e is RpcException or IOException or InvalidOperationException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return (null, FailureReader.Read(e, What));
        }
        var piece = call.ResponseStream.Current;
        return (new KvRangePart(piece.Header.Revision,
            [.. piece.Kvs.Select(KvEntry.From)], (long)piece.RangeKeys, (long)piece.RangeBytes), null);
    }
}
