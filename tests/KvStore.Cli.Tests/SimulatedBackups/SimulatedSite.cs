using Google.Protobuf;
using KvStore.Backup.Files;
using KvStore.Backup.Restores;
using KvStore.Backup.Standby;
using KvStore.Client;
using KvStore.Client.Standby;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>The standby calls on a virtual cluster that has only the built-in keyspaces.</summary>
internal sealed class SimulatedSite(SimulatedCluster cluster) : IKvStandby, IStandbyKeyspaces
{
    /// <summary>Makes a promotion fail when it can no longer be aborted.</summary>
    public bool RefusesIndexes { get; set; }

    public static Site Of(SimulatedCluster cluster)
    {
        cluster.Keyspaces.AddRange(cluster.Ranges.Select(range => range.Keyspace).Distinct()
            .Select(name => new KvKeyspaceInfo(0, name, KvSharding.ByPrefix)));
        var site = new SimulatedSite(cluster);
        return new Site(cluster, site, site);
    }

    public async Task<KvClusterRole> GetRoleAsync(CancellationToken cancellationToken)
    {
        var role = await cluster.Step(node => node.Standby.ReadRoleAsync(cluster.Deadline));
        return new KvClusterRole
        {
            Kind = (KvClusterRoleKind)role.Kind, Fence = role.Fence, Step = role.Step, Position = role.Position.Memory,
            SourceClusterId = role.SourceClusterId, SuccessorClusterId = role.SuccessorClusterId,
            PredecessorIds = role.PredecessorIds,
            AppliedUntil = role.AppliedSecond > 0 ? DateTimeOffset.FromUnixTimeSeconds((long)role.AppliedSecond) : null,
        };
    }

    public Task SetRoleAsync(KvClusterRole expected, KvClusterRole role, CancellationToken cancellationToken) =>
        cluster.Step(async node =>
        {
            var next = new ClusterRoleRecord
            {
                Kind = (ClusterRoleKind)role.Kind, Fence = role.Fence, Step = role.Step,
                Position = ByteString.CopyFrom(role.Position.Span), SourceClusterId = role.SourceClusterId,
                SuccessorClusterId = role.SuccessorClusterId, PredecessorIds = { role.PredecessorIds },
                AppliedSecond = (ulong)(role.AppliedUntil?.ToUnixTimeSeconds() ?? 0),
            };
            await node.Standby.SetRoleAsync(
                new() { ExpectedFence = expected.Fence, ExpectedStep = expected.Step, Next = next }, cluster.Deadline);
            return true;
        });

    /// <summary>Each key is written by a call of its own, so that a fault can tear a second.</summary>
    public async Task ReplicateAsync(string keyspace, ulong fence, ulong batch, IEnumerable<KvEntry> entries,
        CancellationToken cancellationToken)
    {
        foreach (var entry in entries)
        {
            var record = new ReplicatedRecord
            {
                Key = ByteString.CopyFrom(entry.Key.Span), Value = ByteString.CopyFrom(entry.Value.Span),
                Version = entry.Version, SourceLease = entry.Lease.Value,
                TtlMs = (ulong)Math.Ceiling(entry.TimeToLive?.TotalMilliseconds ?? 0),
            };
            await cluster.Step(async node =>
            {
                await node.Standby.ReplicateAsync(keyspace, fence, batch, [record], cluster.Deadline);
                return true;
            });
        }
    }

    public Task ReplaceUsersAsync(ReadOnlyMemory<byte> exported, CancellationToken cancellationToken) =>
        Task.FromResult(cluster.Users = exported.ToArray());

    public Task DefineAsync(List<RestoredKeyspace> keyspaces, CancellationToken cancellationToken) =>
        RequireBuiltIn(keyspaces.Select(keyspace => keyspace.Definition));

    public Task DropAsync(KvKeyspaceInfo keyspace, CancellationToken cancellationToken) =>
        throw new NotSupportedException("A built-in keyspace cannot be dropped.");

    public Task DeclareIndexesAsync(List<StoredKeyspace> keyspaces, CancellationToken cancellationToken) =>
        RefusesIndexes ? throw new KvUnavailableException("no index can be created") : RequireBuiltIn(keyspaces);

    private static Task RequireBuiltIn(IEnumerable<StoredKeyspace> keyspaces)
    {
        Assert.All(keyspaces, keyspace => Assert.True(keyspace is { Id: 0, Indexes: null }));
        return Task.CompletedTask;
    }
}
