using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>
/// Reads one range at a fixed revision from one of its replicas, and fails over to another replica after an error. If
/// the range is split, the resulting ranges are read at the same revision.
/// </summary>
internal sealed class ReplicaRangeReader(Dispatcher dispatcher, KvRangePlace range, KvClientOptions options)
{
    private string What => $"read range {range.Id}";

    public async IAsyncEnumerable<KvRangePart> ReadAsync(ulong revision, KvBytes start,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var deadline = dispatcher.DeadlineAfter(options.Timeout);
        // Start no earlier than the first key of the requested range. The range may have been merged with its lower
        // neighbour, and the read would otherwise return that neighbour's keys too.
        if (start.Span.SequenceCompareTo(range.Keys.Start.Span) < 0) start = range.Keys.Start;
        for (var attempt = 0; ; attempt++)
        {
            var route = RouteFor(start, revision);
            using var call = Call(route, attempt, revision, start, cancellationToken);
            Failure? failure = null;
            while (call is not null)
            {
                (var part, failure) = await NextAsync(call, cancellationToken).ConfigureAwait(false);
                if (failure is not null) break;
                if (part is null)
                {
                    if (KeyIntervals.Behind(range.Keys with { Start = start }, route!.End) is not { } rest) yield break;
                    start = rest.Start;
                    break;
                }
                if (part.Entries.Count > 0) start = KvRange.Single(part.Entries[^1].Key).End;
                revision = part.Revision;
                yield return part;
                deadline = dispatcher.DeadlineAfter(options.Timeout);
            }
            if (call is not null && failure is null) continue;
            if (dispatcher.MayRefuseAfter(attempt)) dispatcher.Topology.Current.RequireKeyspace(range);
            failure ??= new Failure(ErrorCode.Unavailable, "no replica of the range is known");
            if (!failure.IsTransient || dispatcher.Now >= deadline)
                throw FailureTranslation.ToException(failure, $"{What}: {failure.Message}", KvOutcome.NotApplied);
            await dispatcher.Topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            await dispatcher.PauseAsync(attempt, failure, deadline, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the range that contains the next key, or null if this client's cluster map is outdated.
    /// </summary>
    private RangeRoute? RouteFor(KvBytes start, ulong revision)
    {
        var topology = dispatcher.Topology.Current;
        // A read at the current revision (0) must stay in the original range, and fails if that range has been split.
        // It cannot continue in the resulting ranges, because their current revisions differ.
        var epoch = revision == 0 ? topology.Follow(range).Epoch : range.Epoch;
        var next = KeyIntervals.Contains(range.Keys, start) ? start : range.Keys.Start;
        return topology.Find(range.Keyspace, next.Span) is { } route && route.Epoch >= epoch
            && (revision != 0 || route.RangeId == range.Id) ? route : null;
    }

    private AsyncServerStreamingCall<ReadRangeResponse>? Call(RangeRoute? route, int attempt, ulong revision,
        KvBytes start, CancellationToken cancellationToken)
    {
        if (route is null) return null;
        var replica = dispatcher.NodeFor(route, ReplicaChoice.Any, attempt);
        if (dispatcher.Paths.To(route.Group, replica, attempt)?.Connection is not { } node) return null;
        var request = new ReadRangeRequest
        {
            Route = new Route { RangeId = route.RangeId, Epoch = route.Epoch }, Revision = revision,
            Start = UnsafeByteOperations.UnsafeWrap(start.Memory),
            End = route.RangeId == range.Id ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(range.Keys.End.Memory),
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
        var part = new KvRangePart(piece.Header.Revision, [.. piece.Kvs.Select(KvEntry.From)], (long)piece.RangeKeys,
            (long)piece.RangeBytes) { DiscardedRevision = piece.DiscardedRevision };
        return (part, null);
    }
}
