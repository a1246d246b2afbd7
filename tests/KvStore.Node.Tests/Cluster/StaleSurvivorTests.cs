using KvStore.Node.Consensus;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Cluster;

/// <summary>
/// Tests recovery from quorum loss in a five-node cluster, when the only surviving replica of a data group has missed a
/// change to the cluster.
/// </summary>
public sealed class StaleSurvivorTests
{
    private static readonly GroupId Group = new(1);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    [Fact]
    public void A_survivor_that_missed_the_rise_of_the_cluster_version_still_reconciles()
    {
        using var cluster = VirtualCluster.Started(seed: 1, nodes: 5, OneGroup);
        var survivor = FollowerOfAll(cluster);
        cluster.StopAt(version: 2);
        foreach (var node in cluster.Nodes.Where(node => node != survivor)) node.Start();
        cluster.RunUntil(() => cluster.Up.All(node => node.Node.NotReadyReason is null), Limit);
        WithholdEntries(cluster, GroupId.Meta, survivor);
        survivor.Start();
        cluster.RunFor(TimeSpan.FromSeconds(1));
        var recovery = LoseOtherReplicas(cluster, cluster.Map, survivor);
        Assert.Equal(2u, survivor.Node.Map!.ClusterVersion);

        var behind = Assert.Throws<NodeException>(() => cluster.Run(survivor.Node.TakeOverAsync(Group, recovery)));
        Assert.Equal(NodeErrorCode.Unavailable, behind.Error.Code);
        cluster.Network.Filter = null;
        Assert.Null(cluster.Run(survivor.Node.TakeOverAsync(Group, recovery)));

        cluster.RunUntil(() => cluster.StatusOf(survivor, Group).Reconciliation is not null, Limit);
    }

    [Fact]
    public void A_survivor_that_missed_a_move_takes_over_and_its_group_gets_new_replicas()
    {
        using var cluster = VirtualCluster.Started(seed: 2, nodes: 5, OneGroup);
        var survivor = FollowerOfAll(cluster);
        var replicas = cluster.Map.Find(Group)!.Replicas;
        var moving = replicas.First(replica => replica.Node != survivor.Id);
        var target = cluster.Nodes.First(node => replicas.All(replica => replica.Node != node.Id));
        WithholdEntries(cluster, Group, survivor);
        for (var i = 0; i < 100; i++) cluster.Put("k", "lost");
        MemberTests.Change(cluster, MemberTests.MoveTo(moving.Id, target.Id));
        cluster.RunUntil(() => survivor.Node.Map!.Find(Group)!.Replicas.All(replica => replica.Id != moving.Id), Limit);
        var recovery = LoseOtherReplicas(cluster, survivor.Node.Map!, survivor);

        cluster.Network.Filter = null;
        Assert.Null(cluster.Run(survivor.Node.TakeOverAsync(Group, recovery)));
        MemberTests.Change(cluster, ForcedReconfiguration.MarkOf(recovery).ChangeClusterMap);

        cluster.RunUntil(
            () => survivor.Node.Map!.Find(Group) is { Replicas.Count: 3, Wanted.Count: 0 } group
                && group.Replicas.All(replica => !recovery.LostNodes.Contains(replica.Node)),
            Limit, () => string.Join(", ", survivor.Node.Map!.Find(Group)!.Replicas));
    }

    [Fact]
    public void A_survivor_that_missed_its_own_promotion_takes_over_and_its_group_gets_new_replicas()
    {
        using var cluster = VirtualCluster.Started(seed: 3, nodes: 5, OneGroup);
        cluster.Put("k", "kept");
        var replicas = cluster.Map.Find(Group)!.Replicas;
        var moving = replicas.First(replica => !cluster.MachineOf(replica.Node).Node.Leads(Group));
        var survivor = cluster.Nodes.First(node => replicas.All(replica => replica.Node != node.Id));
        cluster.Network.Filter = (_, to, frame) => to != survivor.Id || !frame.Messages.Any(
            message => message.Entries.Any(entry => entry.Kind == (uint)EntryKind.ConfigurationChange
                && Configuration.Decode(entry.Payload.Span).IsJoint));
        MemberTests.Change(cluster, MemberTests.MoveTo(moving.Id, survivor.Id));
        cluster.RunUntil(() => survivor.Node.Map!.Find(Group)!.Replicas.All(replica => replica.Id != moving.Id), Limit);
        List<NodeId> lost = [.. replicas.Where(replica => replica != moving).Select(replica => replica.Node)];
        var recovery = new QuorumRecovery(lost, cluster.WallClock.ToUnixTimeMilliseconds());
        Assert.Equal("the group has a leader, or this replica is not a voter",
            cluster.Run(survivor.Node.TakeOverAsync(Group, recovery)));
        foreach (var node in lost) cluster.MachineOf(node).Crash();
        cluster.RunFor(TimeSpan.FromSeconds(5));

        cluster.Network.Filter = null;
        Assert.Null(cluster.Run(survivor.Node.TakeOverAsync(Group, recovery)));
        MemberTests.Change(cluster, ForcedReconfiguration.MarkOf(recovery).ChangeClusterMap);

        cluster.RunUntil(
            () => survivor.Node.Map!.Find(Group) is { Replicas.Count: 3, Wanted.Count: 0 } group
                && group.Replicas.All(replica => !lost.Contains(replica.Node)),
            Limit, () => string.Join(", ", survivor.Node.Map!.Find(Group)!.Replicas));
        Assert.Equal("kept", cluster.Get("k"));
    }

    private static NodeOptions OneGroup(NodeOptions options) => options with { DataGroups = 1 };

    private static VirtualNode FollowerOfAll(VirtualCluster cluster) => cluster.Map.Find(Group)!.Replicas
        .Select(replica => cluster.MachineOf(replica.Node))
        .First(node => !node.Node.Leads(Group) && !node.Node.Leads(GroupId.Meta));

    /// <summary>
    /// Keeps the group's log entries from reaching the node. The node still answers heartbeats, so the group treats it
    /// as slow and not as down.
    /// </summary>
    private static void WithholdEntries(VirtualCluster cluster, GroupId group, VirtualNode node) =>
        cluster.Network.Filter = (_, to, frame) =>
        {
            if (to != node.Id) return true;
            foreach (var append in frame.Messages.Where(each => each.GroupId == group.Value && each.Entries.Count > 0)
                .ToList())
                frame.Messages.Remove(append);
            return true;
        };

    private static QuorumRecovery LoseOtherReplicas(VirtualCluster cluster, ClusterMap map, VirtualNode survivor)
    {
        List<NodeId> lost = [.. map.Find(Group)!.Replicas.Select(each => each.Node).Where(node => node != survivor.Id)];
        foreach (var node in lost) cluster.MachineOf(node).Crash();
        cluster.RunUntil(() => cluster.StatusOf(survivor, Group).Leader == NodeId.None, Limit);
        cluster.WaitForLeaderOf(GroupId.Meta);
        return new QuorumRecovery(lost, cluster.WallClock.ToUnixTimeMilliseconds());
    }
}
