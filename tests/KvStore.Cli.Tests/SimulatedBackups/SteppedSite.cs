using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Standby;
using KvStore.Client;
using KvStore.Client.Standby;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Extends a <see cref="SteppedCluster"/> with the calls of a standby.</summary>
internal sealed class SteppedSite(SteppedCluster cluster, Notices notices) : IKvStandby, IFencedChanges
{
    private readonly IKvStandby _calls = cluster.Connection.Client.Cluster.Standby;
    private readonly ConnectedChanges _changes = new(cluster.Connection.Client, cluster.Connection.Time, notices);

    public Site Site => new(cluster, this, this);

    /// <summary>Whether a promotion fails at its restore step, when it can no longer be aborted.</summary>
    public bool RefusesRestore { get; set; }

    public Task<KvClusterRole> GetRoleAsync(CancellationToken token) => cluster.Step(() => _calls.GetRoleAsync(token));

    public Task SetRoleAsync(KvClusterRole expected, KvClusterRole role, CancellationToken token)
    {
        cluster.BeforeSettingRole?.Invoke();
        return cluster.Step(() => _calls.SetRoleAsync(expected, role, token));
    }

    public Task<bool> CloseReplacedAsync(string successorClusterId, int generation, CancellationToken token) =>
        cluster.Step(() => _calls.CloseReplacedAsync(successorClusterId, generation, token));

    /// <summary>Writes one key per step, so that a fault can leave one second's writes partly applied.</summary>
    public async Task ReplicateAsync(string keyspace, ulong fence, ulong batch, IEnumerable<KvEntry> entries,
        CancellationToken token)
    {
        foreach (var entry in entries)
            await cluster.Step(() => _calls.ReplicateAsync(keyspace, fence, batch, [entry], token));
    }

    public IKvClient WithFence(ulong fence) => throw new NotSupportedException("Its calls would not be steps.");

    public Task ReplaceUsersAsync(ReadOnlyMemory<byte> exported, CancellationToken token) =>
        Task.FromResult(cluster.Users = exported.ToArray());

    public Task ReplaceUsersAsync(ulong fence, byte[] exported, CancellationToken token) =>
        ReplaceUsersAsync(exported, token);

    public Task<IReadOnlyDictionary<string, string>> DigestUsersAsync(CancellationToken token) =>
        Task.FromResult<IReadOnlyDictionary<string, string>>(cluster.Users.ToDictionary(id => $"user '{id}'", _ => ""));

    public Task DefineAsync(ulong fence, List<RestoredKeyspace> keyspaces, CancellationToken token) =>
        cluster.Step(() => _changes.DefineAsync(fence, keyspaces, token));

    public Task ReportIndexesAsync(CancellationToken token) => cluster.Step(() => _changes.ReportIndexesAsync(token));

    public Task DropAsync(ulong fence, KvKeyspaceInfo keyspace, CancellationToken token) =>
        cluster.Step(() => _changes.DropAsync(fence, keyspace, token));

    public Task PrepareRestoreAsync(ulong fence, ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken token) =>
        RefusesRestore ? throw new KvUnavailableException("the ids cannot be raised")
            : cluster.Step(() => _changes.PrepareRestoreAsync(fence, revision, leases, etcdRevisions, token));
}
