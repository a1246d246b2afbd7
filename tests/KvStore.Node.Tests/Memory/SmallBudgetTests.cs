namespace KvStore.Node.Tests.Memory;

/// <summary>A node with the smallest budgets still accepts the largest writes.</summary>
public sealed class SmallBudgetTests
{
    [Fact]
    public void Large_writes_wait_for_a_commit_instead_of_failing()
    {
        var plan = MemoryPlan.For((long)MemoryPlan.LimitMebibytesMin << 20);
        using var world = VirtualCluster.Started(1, nodes: 1, configure: options => options with { Memory = plan });
        var range = world.RangeOf("a");
        var (leader, put) = (world.WaitForLeaderOf(range.Group), VirtualBatch.Put("a", new string('v', 1_500_000)));

        var writes = Enumerable.Range(0, 4).Select(_ => world.Propose(leader, range, put, put)).ToList();

        Assert.All(writes, write => Assert.Equal(2, world.Run(write).Count));
    }
}
