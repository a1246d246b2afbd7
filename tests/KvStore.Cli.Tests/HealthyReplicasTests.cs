using KvStore.Cli.Membership;
using KvStore.Client;

namespace KvStore.Cli.Tests;

public class HealthyReplicasTests
{
    [Fact]
    public async Task A_follower_is_healthy_only_when_it_catches_up_with_what_was_committed()
    {
        NodeState[] first = [State(1, applied: 100), State(2, applied: 99), State(3, applied: 40)];

        var healthy = await HealthyReplicas.FindAsync(
            first, node => Task.FromResult(State(node.Id, applied: node.Id == 2 ? 100UL : 40)), CancellationToken.None);

        Assert.Equal([1UL, 2UL], healthy.Select(replica => replica.Id).Order());
    }

    private static NodeState State(ulong node, ulong applied) => new(new KvNode(node, "", "", ""),
        new KvNodeStatus(node, "", "", true, "", TimeSpan.Zero, 0,
            [new KvReplicaStatus(1, node, node == 1 ? "leader" : "follower", 1, 1, applied, applied, applied, 1, 0, 0,
                "", "")]));
}
