using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Backups;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Keys;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.Server.Session;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Backups;

/// <summary>Implements kvstore.v1.Backup, which supplies range snapshots and change history to backups.</summary>
internal sealed class BackupService(KvNode node, RangeResolver ranges, Router router, ITimeSource time)
{
    /// <summary>
    /// The size limit of one response. It is small because reading the data occupies a thread that client requests also
    /// need.
    /// </summary>
    private const int PieceBytesMax = 256 << 10;
    private const int PieceKeysMax = 20_000;

    /// <summary>
    /// A client that reads nothing for this long loses its pinned snapshot, so that old versions can be compacted.
    /// </summary>
    private static readonly TimeSpan ReaderTimeout = TimeSpan.FromSeconds(60);

    /// <summary>The interval of the empty responses that keep a client from abandoning a waiting stream.</summary>
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromMilliseconds(500);

    private readonly BackupOperations _backups = node.Backups;
    private readonly SnapshotService _snapshots =
        new(node.Snapshots, ranges, time, SnapshotService.BackupHoldsMax);

    public Task<SnapshotResponse> Snapshot(SnapshotRequest request, RequestContext context) =>
        _snapshots.TakeAsync(request, context);

    public Task<HoldSnapshotResponse> HoldSnapshot(HoldSnapshotRequest request, RequestContext context) =>
        _snapshots.HoldAsync(request, context);

    public async Task ReadRange(ReadRangeRequest request, IServerStreamWriter<ReadRangeResponse> responses,
        RequestContext context)
    {
        try
        {
            if (router.ReplicaOf(Find(request.Route).Group, context) is { } replica)
                await replica.SendAsync<ReadRangeRequest, ReadRangeResponse>(context.Method,
                    new(context, request, null, responses), []).ConfigureAwait(false);
            else await ReadAsync(request, responses, context.Memory.Budget?.Reads, context.CancellationToken)
                .ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw new NodeException(NodeErrorCode.Unavailable,
                $"the client read nothing from the backup stream for {ReaderTimeout.TotalSeconds} s");
        }
    }

    public async Task<StartAboveResponse> StartAbove(StartAboveRequest request, RequestContext context)
    {
        await _backups.StartAboveAsync(request.Number, request.LeaseNumber, CallTimeLimit.Deadline(context, time),
            FollowerFence.Of(context)).ConfigureAwait(false);
        return new StartAboveResponse();
    }

    public async Task<PrepareRestoreResponse> PrepareRestore(PrepareRestoreRequest request, RequestContext context)
    {
        var (number, leaseNumber) = RestoredCounters.After(request.Revision, request.Leases, request.UnixTimeUs);
        await _backups.StartAboveAsync(number, leaseNumber, CallTimeLimit.Deadline(context, time),
            FollowerFence.Of(context), EtcdFloors.ForRestore(node.Map, request.EtcdRevisions, request.UnixTimeUs))
            .ConfigureAwait(false);
        return new PrepareRestoreResponse();
    }

    public async Task<HoldHistoryResponse> HoldHistory(HoldHistoryRequest request, RequestContext context)
    {
        var range = Find(request.Route);
        var hold = new HoldHistory
        {
            Route = new() { RangeId = range.Id.Value, Epoch = range.Epoch }, Name = request.Name, Log = request.Log,
            Run = request.Run, Begin = request.Begin, SavedRevision = request.SavedRevision,
            SavedSecond = request.SavedSecond, FollowsMoves = request.FollowsMoves,
            FollowsKeyspaces = request.FollowsKeyspaces,
            PreviousLog = request.PreviousLog,
            ReadableVersion = request.ReadableVersion,
        };
        var held = await _backups.HoldAsync(range.Group, hold, CallTimeLimit.Deadline(context, time))
            .ConfigureAwait(false);
        return new HoldHistoryResponse
        {
            Revision = held.Revision.Value, Second = held.Second, LatestSecond = held.LatestSecond,
            MaySkipRevisions = true,
        };
    }

    public async Task<ReadChangesResponse> ReadChanges(ReadChangesRequest request, RequestContext context)
    {
        var range = Find(request.Route);
        if (router.ReplicaOf(range.Group, context) is { } replica)
            return await replica.SendAsync<ReadChangesRequest, ReadChangesResponse>(request, context)
                .ConfigureAwait(false);
        var bytesMax = PageSizeLimits.For(request.PageBytes);
        // A standby must keep up with the writes, so its pages overtake those of long scans.
        using var pacer = ReadPacer.For(context.Memory, LargeReads.SmallBytesMax, bytesMax, context.CancellationToken);
        var page = await _backups.ReadChangesAsync(new RangeRoute(range.Id, range.Epoch), new Revision(request.After),
            request.Skip, new Revision(request.Through), context.CancellationToken, bytesMax, pacer)
            .ConfigureAwait(false);
        var response = new ReadChangesResponse { More = page.More };
        var clock = new TtlClock(node, range.Group);
        foreach (var ((write, second), earliest) in page.Changes.Zip(page.EarliestSeconds))
        {
            var overdue = clock.OverdueMilliseconds(write.WithLeaseDeadline());
            response.Changes.Add(new Change
            {
                OverdueMs = overdue, Kv = ToProto(write, clock), Second = second, EarliestSecond = earliest,
                MaySpanRanges = second <= page.TransactionSecond, Cause = (V1.DeletionCause)write.Cause,
            });
        }
        return response;
    }

    public async Task<ReleaseHistoryResponse> ReleaseHistory(ReleaseHistoryRequest request,
        RequestContext context) => new ReleaseHistoryResponse
    {
        Released = await _backups.ReleaseAsync(request.Name, CallTimeLimit.Deadline(context, time), request.Keyspaces)
            .ConfigureAwait(false),
    };

    public async Task<RecordBackupResponse> RecordBackup(RecordBackupRequest request, RequestContext context)
    {
        await _backups.RecordAsync(Ambient.Time.GetUtcNow(), CallTimeLimit.Deadline(context, time))
            .ConfigureAwait(false);
        return new RecordBackupResponse();
    }

    /// <summary>
    /// Backups interpret version 0 as a deletion, so a key whose version wrapped to 0 under an earlier release is
    /// reported with version 1. If a key's lease is revoked automatically with its last key, the key is reported with
    /// the remaining TTL of that lease.
    /// </summary>
    internal static V1.KeyValue ToProto(in Storage.Engine.KeyValue value, TtlClock clock)
    {
        var saved = value.WithLeaseDeadline();
        if (saved is { Version: 0, Deleted: false }) saved = saved with { Version = 1 };
        return CommandResponses.ToProto(saved, clock);
    }

    private StateMachine.Placement.RangeDescriptor Find(V1.Route? route) => route is null
        ? throw NodeException.Invalid("route: the field is required")
        : ranges.Find(route.RangeId, route.Epoch);

    private async Task ReadAsync(ReadRangeRequest request, IServerStreamWriter<ReadRangeResponse> responses,
        LargeReads? reads, CancellationToken cancellationToken)
    {
        var (range, throttle) = (Find(request.Route), new BulkThrottle(node.Admission, time, Ambient.Delay));
        using var pinned =
            await node.Reads.PinRangeAsync(new RangeRoute(range.Id, range.Epoch),
                request.Revision == 0 ? null : new Revision(request.Revision), cancellationToken).ConfigureAwait(false);
        var header =
            new ResponseHeader { RangeId = range.Id.Value, Epoch = range.Epoch, Revision = pinned.Revision.Value };
        await SendAsync(
            new ReadRangeResponse
            {
                Header = header, RangeKeys = (ulong)pinned.Keys, RangeBytes = (ulong)pinned.Bytes,
                DiscardedRevision = pinned.DiscardedRevision.Value, ByRevision = request.ByRevision,
            }).ConfigureAwait(false);
        var start = request.Start.Memory;
        var clock = new TtlClock(node, range.Group);
        if (request.ByRevision)
        {
            using var sorting = reads is null || pinned.Keys <= PieceKeysMax
                ? null : await WaitToSortAsync(reads.Searches).ConfigureAwait(false);
            // Use a dedicated thread, because sorting and waiting for the disk would hold up the requests in the pool.
            var reading = pinned.ReadsInBackground
                ? Task.Factory.StartNew(() => ReadByRevisionAsync(SendAndWait, sorting), cancellationToken,
                    TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap()
                : ReadByRevisionAsync(SendAsync, sorting);
            await reading.ConfigureAwait(false);
            return;
        }
        for (var more = true; more;)
        {
            (var values, more) =
                await pinned.ReadAsync(start, request.End.Memory, PieceKeysMax, PieceBytesMax).ConfigureAwait(false);
            if (values.Count == 0) return;
            start = (byte[])[.. values[^1].Key.Span, 0];
            await SendAsync(PieceOf(values)).ConfigureAwait(false);
        }

        Task<ReadLimiter.Permit> WaitToSortAsync(ReadLimiter searches) => searches.AcquireAsync(PieceBytesMax,
            keepAlive: () => SendAsync(PieceOf([])), pause: () => Ambient.Delay(KeepAliveInterval, cancellationToken),
            cancellationToken);

        Task ReadByRevisionAsync(Func<ReadRangeResponse, Task> send, IDisposable? sorting) =>
            pinned.ReadByRevisionAsync(new Revision(request.MinModRevision), start, request.End.Memory, PieceBytesMax,
                values =>
                {
                    // The first records follow the sort. From then on, each piece waits for its turn when it is sent.
                    if (values.Count > 0) sorting?.Dispose();
                    return send(PieceOf(values));
                });

        // The task is already complete, so the read continues on the dedicated thread.
        Task SendAndWait(ReadRangeResponse response)
        {
            SendAsync(response).GetAwaiter().GetResult();
            return Task.CompletedTask;
        }

        ReadRangeResponse PieceOf(List<Storage.Engine.KeyValue> values) => new()
        {
            Header = header, ByRevision = request.ByRevision, Kvs = { values.Select(value => ToProto(value, clock)) },
        };

        async Task SendAsync(ReadRangeResponse response)
        {
            await responses.WriteAsync(response, cancellationToken)
                .WaitAsync(ReaderTimeout, Ambient.Time, cancellationToken).ConfigureAwait(false);
            if (throttle.IsLimited)
                await throttle.ObeyLimitAsync(response.CalculateSize(), BulkThrottle.PauseMax, cancellationToken)
                    .ConfigureAwait(false);
        }
    }
}
