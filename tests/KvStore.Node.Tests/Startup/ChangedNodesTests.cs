using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Startup;

/// <summary>
/// Tests the startup of a node after membership changes have made the initial members in its configuration obsolete.
/// </summary>
public class ChangedNodesTests
{
    [Fact]
    public void Founders_and_token_play_no_part()
    {
        List<InitialNode> founders = [.. Enumerable.Range(1, 3).Select(i => Founder(i, "configured"))];
        var options =
            new NodeOptions
            {
                Id = new NodeId(1), DataDirectory = "/data", Founders = [.. founders.Take(1)], Token = "other",
            };
        List<NodeDescriptor> nodes =
            [.. new[] { 1, 3, 4 }.Select(
                i => new NodeDescriptor(new NodeId((ulong)i), $"map:710{i}", $"map:720{i}", "z"))];
        List<GroupDescriptor> groups = [Group(0), Group(1)];
        var map = new ClusterMap(
            ClusterId.Compute("t", founders), 9, ClusterFeature.ChangingMap.Version, nodes, groups, [], []);
        var state = new GroupState { ClusterMap = ClusterMapCodec.ToRecord(map) };
        var meta = new RecoveredReplica(GroupId.Meta, null, state, WalGroupRecovery.Empty(GroupId.Meta, null!), null);
        var identity = new NodeIdentity(map.ClusterId, options.Id, new byte[NodeIdentity.IncarnationBytes]);

        var reconciled = BootstrapSettingsCheck.Reconcile(options, identity, [meta], NullLogger.Instance);

        Assert.Equal(1, reconciled.DataGroups);
    }

    private static InitialNode Founder(int id, string host) =>
        new(new NodeId((ulong)id), $"{host}:710{id}", $"{host}:720{id}");

    private static GroupDescriptor Group(ulong id) =>
        new(new GroupId(id), [new ReplicaDescriptor(new ReplicaId(id + 1), new NodeId(1), ReplicaKind.Voter)]);
}
