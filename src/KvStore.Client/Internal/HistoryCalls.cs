using System.Runtime.CompilerServices;
using Grpc.Core;
using KvStore.Client.History;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Watching;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <inheritdoc/>
internal sealed class HistoryCalls(KvClient client) : IKvHistory
{
    private readonly RetryingCalls _calls = new(client);
    private readonly HeldSnapshotCalls _snapshots = new(client);

    public Task<KvHistoryMark> BeginAsync(KvRangePlace range, KvHistoryHold hold,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(hold);
        var now = (ulong)client.Options.TimeProvider.GetUtcNow().ToUnixTimeSeconds();
        var request = new HoldHistoryRequest { Begin = true, SavedSecond = hold.ReplacesLostLog ? 0 : now };
        return HoldAsync(range, hold, request, cancellationToken);
    }

    public Task<KvHistoryMark> AdvanceAsync(KvRangePlace range, KvHistoryHold hold, KvHistoryMark saved,
        CancellationToken cancellationToken = default) =>
        HoldAsync(range, hold,
            new HoldHistoryRequest { SavedRevision = saved.Revision, SavedSecond = (ulong)saved.Second },
            cancellationToken);

    public async IAsyncEnumerable<KvChange> ReadAsync(KvRangePlace range, ulong after, ulong through,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(range);
        var request = new ReadChangesRequest { After = after, Through = through };
        var size = new PageSize();
        for (var more = after < through; more;)
        {
            var (attempts, sentAt) = (0, client.Dispatcher.Now);
            var page = await CallAsync("read", $"read changes of range {range.Id}", range.Group, (node, options) =>
            {
                if (attempts++ > 0) size.Failed();
                (request.Route, request.PageBytes) = (RouteOf(range), size.Bytes);
                return node.ReadChangesAsync(request, options);
            }, cancellationToken).ConfigureAwait(false);
            size.Received(client.Dispatcher.Elapsed(sentAt));
            foreach (var change in page.Changes)
            {
                var kv = change.Kv;
                if (kv.ModRevision - 1 != request.After) (request.After, request.Skip) = (kv.ModRevision - 1, 0);
                request.Skip++;
                yield return new KvChange(KvEntry.From(kv), (long)change.Second)
                {
                    Overdue = KeyTtl.FromMilliseconds(change.OverdueMs) ?? TimeSpan.Zero,
                    EarliestSecond = (long)change.EarliestSecond, MaySpanRanges = change.MaySpanRanges,
                    Cause = WatchAttempt.CauseOf(change.Cause),
                };
            }
            more = page.More;
        }
    }

    public Task<bool> ReleaseAsync(string name, CancellationToken cancellationToken = default) =>
        ReleaseInKeyspacesAsync(name, [], cancellationToken);

    public async Task<bool> ReleaseInKeyspacesAsync(string name, IEnumerable<string> keyspaces,
        CancellationToken cancellationToken = default) =>
        (await CallAsync("release", "release history", group: 0,
            (node, options) => node.ReleaseHistoryAsync(new() { Name = name, Keyspaces = { keyspaces } }, options),
            cancellationToken).ConfigureAwait(false)).Released;

    public Task RecordBackupAsync(CancellationToken cancellationToken = default) =>
        CallAsync("record", "record backup", group: 0,
            (node, options) => node.RecordBackupAsync(new RecordBackupRequest(), options), cancellationToken);

    public Task<IReadOnlyList<KvRangeRevision>> SnapshotAsync(KvSnapshotScope scope,
        CancellationToken cancellationToken = default) => _snapshots.TakeAsync(scope, cancellationToken);

    public Task HoldSnapshotAsync(KvSnapshotScope scope, ulong id, TimeSpan timeToLive,
        CancellationToken cancellationToken = default) =>
        _snapshots.HoldAsync(scope, id, timeToLive, cancellationToken);

    public IAsyncEnumerable<KvEntry> ScanAsync(KvRangeRevision snapshot, KvRange keys,
        CancellationToken cancellationToken = default) => _snapshots.ScanAsync(snapshot, keys, cancellationToken);

    private async Task<KvHistoryMark> HoldAsync(KvRangePlace range, KvHistoryHold hold, HoldHistoryRequest request,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(hold);
        ArgumentNullException.ThrowIfNull(range);
        (request.Name, request.Log, request.Run) = (hold.Name, hold.Log, hold.Run);
        (request.FollowsMoves, request.FollowsKeyspaces) = (hold.FollowsMoves, hold.FollowsKeyspaces);
        (request.PreviousLog, request.ReadableVersion) = (hold.PreviousLog, hold.ReadableVersion);
        var answer = await CallAsync("hold", $"hold history of range {range.Id}", range.Group, (node, options) =>
        {
            request.Route = RouteOf(range);
            return node.HoldHistoryAsync(request, options);
        }, cancellationToken).ConfigureAwait(false);
        return new KvHistoryMark(answer.Revision, (long)answer.Second)
        {
            LatestSecond = (long)answer.LatestSecond, MaySkipRevisions = answer.MaySkipRevisions,
        };
    }

    /// <summary>
    /// Returns the current route of a range from the client's cached cluster map. That map is recent enough, because
    /// the caller took the range from a map that this same client had fetched.
    /// </summary>
    private Route RouteOf(KvRangePlace range)
    {
        var topology = client.Dispatcher.Topology.Current;
        topology.RequireKeyspace(range);
        return new Route { RangeId = range.Id, Epoch = topology.Follow(range).Epoch };
    }

    private Task<T> CallAsync<T>(string operation, string what, ulong group,
        Func<Backup.BackupClient, CallOptions, AsyncUnaryCall<T>> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"history.{operation}", what, group, client.Options.Timeout,
            (node, options) => send(new Backup.BackupClient(node), options).ResponseAsync, cancellationToken);
}
