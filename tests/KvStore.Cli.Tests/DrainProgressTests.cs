using KvStore.Cli.Membership;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>The progress output of `kvctl node drain`: the remaining work, its cause and the estimated time.</summary>
public sealed class DrainProgressTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    [Fact]
    public void Each_group_has_its_reason()
    {
        var map =
            Map(Group(0, leader: 2, [1, 2, 3, 4]), Group(1, leader: 1, [1, 2, 3], wanted: [1, 3, 4]),
                Group(2, leader: 1, [1, 2, 3]), Group(3, leader: 1, [1, 2, 5]));
        Assert.Equal(
            "group 1 is being copied to node 4; group 2 is queued; group 3 waits for node 5, which does not respond; "
            + "group 0 is changing its leader",
            new DrainProgress(2).Reasons(map, [Says(1), Says(2), Says(3), Says(4), Silent(5)]));
        Assert.Equal("", new DrainProgress(2).Reasons(Map(Group(0, 1, [1, 2, 3]), Group(1, 1, [1, 3, 4])), []));
    }

    [Fact]
    public void A_live_node_that_cannot_be_removed_names_the_dead_one()
    {
        var (map, progress) = (Map(Group(0, leader: 1, [1, 2, 3])), new DrainProgress(2));
        Assert.Equal("node 2 waits for node 3, which does not respond: start, replace or remove that node",
            progress.RemovalBlocker(map, [Says(1), Says(2), Silent(3)]));
        Assert.Null(progress.RemovalBlocker(map, [Says(1), Says(2), Says(3)]));
    }

    [Fact]
    public void The_end_is_told_once_there_is_a_rate()
    {
        var progress = new DrainProgress(2);
        Assert.Equal("node 2: 2 of 2 replicas left, 4000 keys",
            progress.Extent(Map(Group(1, 1, [1, 2, 3]), Group(2, 1, [1, 2, 3])), [Says(2, (1, 3000), (2, 1000))],
                TimeSpan.Zero, Now));
        Assert.Equal("node 2: 1 of 2 replicas left, 1000 keys, 300 keys/s, until about 03:04:08",
            progress.Extent(Map(Group(1, 1, [1, 3, 4]), Group(2, 1, [1, 2, 3])), [Says(2, (2, 1000))],
                TimeSpan.FromSeconds(10), Now));
    }

    private static KvClusterMap Map(params KvGroup[] groups) => new("c", 1, 2, [], groups, []);

    private static KvGroup Group(ulong id, ulong leader, ulong[] nodes, ulong[]? wanted = null) =>
        new(id, leader, 1, [.. nodes.Select(Replica)]) { Wanted = [.. (wanted ?? []).Select(Replica)] };

    private static KvReplica Replica(ulong node) => new(node * 10, node, KvReplicaKind.Voter);

    private static NodeState Silent(ulong node) => new(new KvNode(node, "", "", ""), null);

    private static NodeState Says(ulong node, params (ulong Group, ulong Keys)[] replicas) =>
        Silent(node) with
        {
            Status = new KvNodeStatus(node, "c", "1.0.0", true, "", default, 0,
                [.. replicas.Select(
                    r => new KvReplicaStatus(r.Group, 1, "follower", 1, 1, 1, 1, 1, 1, r.Keys, 0, "", ""))]),
        };
}
