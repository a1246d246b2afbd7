using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Standby;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation.World;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Passes the backup library's calls to the real SDK, one at a time, so that all of kvctl runs on the scenario's
/// thread. Each change is a step of <paramref name="life"/>, and the properties inject other faults.
/// </summary>
internal sealed class SteppedCluster(VirtualConnection connection, KvctlLife life)
    : IBackupCluster, IKvHistory, IDisposable
{
    private readonly ConnectedCluster _real = new(connection.Client);
    private readonly Dictionary<ulong, Raft.NodeId?> _leaders = [];
    private KvHistoryHold? _hold;

    public VirtualConnection Connection => connection;
    public VirtualCluster World => connection.World;
    public IKvHistory History => this;
    public IKvStandby Role => new SteppedSite(this, new(static _ => { }, static _ => { }));

    /// <summary>Replaces the users and roles, which need TLS, and which kvctl treats as opaque bytes.</summary>
    public byte[] Users { get; set; } = [];

    /// <summary>The cluster version that all nodes report instead of the true one.</summary>
    public int? ClusterVersion { get; set; }

    /// <summary>Whether the other nodes fail to answer a survey of their maps.</summary>
    public bool IsSurveyUnanswered { get; set; }

    /// <summary>Changes the map that kvctl receives, but not the maps of the other nodes that it surveys.</summary>
    public Func<KvClusterMap, KvClusterMap> EditMap { get; set; } = static map => map;

    /// <summary>The id of a range whose retention hold requests fail as if it had no leader.</summary>
    public ulong Unreachable { get; set; }

    public bool AreLeaseTablesFull { get; set; }

    /// <summary>Runs after a full backup has taken its snapshot and before it lists the leases.</summary>
    public Action? BeforeListingLeases { get; set; }

    /// <summary>Runs before a range is read at the revision of a snapshot.</summary>
    public Action<KvRangePlace>? BeforeReadingSnapshot { get; set; }

    /// <summary>Runs before each bulk load or conditional put of a restore.</summary>
    public Action? BeforeLoading { get; set; }

    /// <summary>Runs after each conditional put of a restore.</summary>
    public Action? AfterCreating { get; set; }

    /// <summary>Runs before each change of the cluster's role.</summary>
    public Action? BeforeSettingRole { get; set; }

    public List<KvRangePlace> Ranges => [.. connection.Run(() => _real.MapAsync(default)).Ranges];

    public List<KvEntry> Entries(string keyspace) => [.. Ranges.Where(range => range.Keyspace == keyspace)
        .SelectMany(range => ReadRangeAsync(range, 0, default, default).ToBlockingEnumerable())
        .SelectMany(part => part.Entries)];

    /// <summary>Makes a call of an application or an operator.</summary>
    public void Call(Func<KvClient, Task> call) => connection.Run(() => call(connection.Client));

    public Task<T> Read<T>(Func<Task<T>> call) => Task.FromResult(connection.Run(call));

    public Task<T> Step<T>(Func<Task<T>> call) => life.Step(() => Read(call));

    public Task Step(Func<Task> call) => life.Step(() =>
    {
        connection.Run(call);
        return Task.CompletedTask;
    });

    public void Dispose() => connection.Dispose();

    /// <summary>The map of a lagging node, which answers all requests that are not linearizable.</summary>
    public KvClusterMap? OutdatedMap { get; set; }

    public async Task<KvClusterMap> MapAsync(CancellationToken token) =>
        OutdatedMap ?? Edit(await Read(() => _real.MapAsync(token)));

    public async Task<KvClusterMap> CurrentMapAsync(CancellationToken token) =>
        Edit(await Read(() => _real.CurrentMapAsync(token)));

    private KvClusterMap Edit(KvClusterMap map) =>
        EditMap(map with { ClusterVersion = ClusterVersion ?? map.ClusterVersion });

    public Task<KvClusterMap> NewestMapAsync(KvClusterMap known, CancellationToken token) =>
        IsSurveyUnanswered ? Task.FromResult(known) : Read(() => _real.NewestMapAsync(known, token));

    public IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision, KvBytes start,
        CancellationToken token) => ReadAll(() => _real.ReadRangeAsync(range, revision, start, token));

    public IAsyncEnumerable<KvRangePart> ReadRangeUnorderedAsync(KvRangePlace range, ulong revision, KvBytes resume,
        CancellationToken token)
    {
        if (revision != 0) BeforeReadingSnapshot?.Invoke(range);
        return ReadAll(() => _real.ReadRangeUnorderedAsync(range, revision, resume, token));
    }

    public IAsyncEnumerable<KvLeaseId> ListLeasesAsync(ulong group, CancellationToken token)
    {
        if (group == World.Map.Ranges[0].Group.Value) BeforeListingLeases?.Invoke();
        return ReadAll(() => _real.ListLeasesAsync(group, token));
    }

    public IKvEtcdLeases LeasesOf(string keyspace) => new EtcdLeases(this, _real.LeasesOf(keyspace));

    public Task<BackupLease?> FindLeaseAsync(KvLeaseId lease, CancellationToken token) =>
        Read(() => _real.FindLeaseAsync(lease, token));

    public Task<KvLeaseId> GrantAsync(TimeSpan timeToLive, string keyspace, KvBytes near, CancellationToken token) =>
        AreLeaseTablesFull ? throw new KvResourceExhaustedException("the lease table is full")
            : Step(() => _real.GrantAsync(timeToLive, keyspace, near, token));

    public Task<byte[]> ExportUsersAsync(CancellationToken token) => Task.FromResult(Users);

    public Task PrepareRestoreAsync(ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken token) =>
        life.Bug == BackupBug.RevisionsGoBack
            ? Task.CompletedTask : Step(() => _real.PrepareRestoreAsync(revision, leases, etcdRevisions, token));

    public Task<long> CountAsync(string keyspace, KvBytes prefix, CancellationToken token) =>
        Read(() => _real.CountAsync(keyspace, prefix, token));

    public IAsyncEnumerable<KvEntry> ScanAsync(string keyspace, KvBytes prefix, CancellationToken token) =>
        ReadAll(() => _real.ScanAsync(keyspace, prefix, token));

    public Task<string?> GetAsync(string keyspace, KvBytes key, CancellationToken token) =>
        Read(() => _real.GetAsync(keyspace, key, token));

    public Task<KvEntry?> FindAsync(string keyspace, KvBytes key, ulong revision, CancellationToken token) =>
        Read(() => _real.FindAsync(keyspace, key, revision, token));

    public Task PutAsync(string keyspace, KvBytes key, KvBytes value, KvWriteOptions? options,
        CancellationToken token) => Step(() => _real.PutAsync(keyspace, key, value, options, token));

    public Task<ulong> RevisionAsync(string keyspace, KvBytes key, CancellationToken token) =>
        Read(() => _real.RevisionAsync(keyspace, key, token));

    public Task<bool> TryCreateSinceAsync(string keyspace, KvBytes key, KvBytes value, ulong revision,
        CancellationToken token) => Step(() => _real.TryCreateSinceAsync(keyspace, key, value, revision, token));

    public Task ReplaceAsync(string keyspace, KvBytes key, KvBytes expected, KvBytes value, KvWriteOptions? options,
        CancellationToken token) => Step(() => _real.ReplaceAsync(keyspace, key, expected, value, options, token));

    public Task<bool> TryCreateAllAsync(string keyspace, IReadOnlyList<KvLoadEntry> entries, KvLeaseId lease,
        KvLoadEntry? progress, KvFence? fence, CancellationToken token)
    {
        BeforeLoading?.Invoke();
        return Observe(Step(() => _real.TryCreateAllAsync(keyspace, entries, lease, progress, fence, token)));
    }

    public Task RaiseAsync(string keyspace, KvBytes key, long minimum, KvFence? fence, CancellationToken token) =>
        Step(() => _real.RaiseAsync(keyspace, key, minimum, fence, token));

    /// <summary>Loads three entries per step, so that a fault can interrupt the load partway.</summary>
    public async Task LoadAsync(string keyspace, IReadOnlyList<KvLoadEntry> entries, KvFence? fence,
        CancellationToken token)
    {
        BeforeLoading?.Invoke();
        foreach (var chunk in entries.Chunk(3)) await Step(() => _real.LoadAsync(keyspace, chunk, fence, token));
    }

    public Task<KvLock> TakeOverLockAsync(string name, CancellationToken token) =>
        Step(() => _real.TakeOverLockAsync(name, token));

    public Task ReleaseLockAsync(KvLock held) => Step(() => _real.ReleaseLockAsync(held));

    public Task DeleteAsync(string keyspace, KvBytes key, KvFence? fence, CancellationToken token) =>
        Step(() => _real.DeleteAsync(keyspace, key, fence, token));

    public Task DeletePrefixAsync(string keyspace, KvBytes prefix, KvFence? fence, CancellationToken token) =>
        Step(() => _real.DeletePrefixAsync(keyspace, prefix, fence, token));

    public Task<KvHistoryMark> BeginAsync(KvRangePlace range, KvHistoryHold hold, CancellationToken token) =>
        Step(() => _real.History.BeginAsync(range, hold, token));

    public async Task<KvHistoryMark> AdvanceAsync(KvRangePlace range, KvHistoryHold hold, KvHistoryMark saved,
        CancellationToken token) => range.Id == Unreachable
        ? throw new KvUnavailableException($"range {range.Id} has no leader")
        : await Step(() => _real.History.AdvanceAsync(range, _hold = hold, saved, token));

    public IAsyncEnumerable<KvChange> ReadAsync(KvRangePlace range, ulong after, ulong through, CancellationToken token)
    {
        var leader = World.LeaderOf(new(range.Group))?.Id;
        if (life.Bug == BackupBug.GapAfterLeaderChange && after < through
            && _leaders.GetValueOrDefault(range.Id, leader) != leader)
            after = through - 1;
        _leaders[range.Id] = leader;
        var changes = ReadAll(() => _real.History.ReadAsync(range, after, through, token));
        if (life.Bug == BackupBug.HoldAheadOfFiles)
            BackupScene.Done(AdvanceAsync(range, _hold!, new(through, 0), token));
        return changes;
    }

    public Task<bool> ReleaseAsync(string name, CancellationToken token) => ReleaseInKeyspacesAsync(name, [], token);

    public Task<bool> ReleaseInKeyspacesAsync(string name, IEnumerable<string> keyspaces, CancellationToken token) =>
        Step(() => _real.History.ReleaseInKeyspacesAsync(name, keyspaces, token));

    public Task RecordBackupAsync(CancellationToken token) => Step(() => _real.History.RecordBackupAsync(token));

    public Task<IReadOnlyList<KvRangeRevision>> SnapshotAsync(KvSnapshotScope scope, CancellationToken token) =>
        Read(() => _real.History.SnapshotAsync(scope, token));

    public Task HoldSnapshotAsync(KvSnapshotScope scope, ulong id, TimeSpan timeToLive, CancellationToken token) =>
        Step(() => _real.History.HoldSnapshotAsync(scope, id, timeToLive, token));

    private Task<bool> Observe(Task<bool> creation)
    {
        AfterCreating?.Invoke();
        return creation;
    }

    private IAsyncEnumerable<T> ReadAll<T>(Func<IAsyncEnumerable<T>> call) =>
        connection.Run(() => call().ToListAsync().AsTask()).ToAsyncEnumerable();

    private sealed class EtcdLeases(SteppedCluster cluster, IKvEtcdLeases real) : IKvEtcdLeases
    {
        public Task<KvLeaseId> GrantUnattendedAsync(TimeSpan timeToLive, CancellationToken token) =>
            cluster.Step(() => real.GrantUnattendedAsync(timeToLive, token));

        public Task<KvLeaseStatus> TimeToLiveAsync(KvLeaseId lease, CancellationToken token) =>
            cluster.Read(() => real.TimeToLiveAsync(lease, token));

        public IAsyncEnumerable<KvLeaseId> ListAsync(CancellationToken token) =>
            cluster.ReadAll(() => real.ListAsync(token));
    }
}
