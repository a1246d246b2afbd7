using KvStore.Cli.Membership;
using KvStore.Client;

namespace KvStore.Cli.Tests;

public sealed class RefillTests
{
    [Theory]
    [InlineData(KvNodeState.Active, 1, 1)]
    [InlineData(KvNodeState.Active, 3, 0)]
    [InlineData(KvNodeState.Draining, 1, 0)]
    public void A_group_with_too_few_replicas_is_awaited_before_the_map_wishes_for_one(
        KvNodeState state, int replicas, int left)
    {
        var node = new KvNode(9, "127.0.0.1:9", "", "") { State = state };
        var group = new KvGroup(1, 1, 1,
            [.. Enumerable.Range(1, replicas).Select(n => new KvReplica((ulong)n, (ulong)n, KvReplicaKind.Voter))]);
        var map = new KvClusterMap("", 1, 2, [node], [group], []) { ReplicasPerGroup = 3 };
        Assert.Equal(left, NodeReplacementWait.GroupsLeft(map, new NodeState(node, Status: null)));
    }
}
