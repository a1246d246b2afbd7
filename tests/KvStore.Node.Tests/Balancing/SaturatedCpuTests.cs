using KvStore.Node.Balancing;
using KvStore.Raft;

namespace KvStore.Node.Tests.Balancing;

/// <summary>Three nodes in virtual time, which hold every group and report saturated CPUs.</summary>
public sealed class SaturatedCpuTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(200);

    [Theory, InlineData(false, false, false), InlineData(true, true, false), InlineData(true, false, true)]
    public void Only_reads_that_another_machine_can_serve_cause_a_split(bool reads, bool isOneMachine, bool splits)
    {
        using var world = VirtualCluster.Started(1, configure: options =>
            (isOneMachine ? VirtualCluster.OnOneMachine(options) : options) with
            {
                DataGroups = 4, BalanceNewCluster = true,
                BalancingPolicy = new() { LoadMin = 64, LoadDelay = TimeSpan.FromSeconds(2) },
            });
        var random = new Random(1);

        for (var i = 0; i < 100 && world.Map.HandOffs.Count + world.Map.EndedHandOffs.Count == 0; i++)
        {
            foreach (var node in world.Nodes) node.CpuTimePerCore += Step;
            var (range, keys) = (world.RangeOf("a"), Enumerable.Range(0, 25).Select(_ => $"a{random.Next(1000):000}"));
            var leader = world.WaitForLeaderOf(range.Group);
            if (reads) Assert.All(keys, key => Assert.Null(world.Get(key)));
            else _ = world.Propose(leader, range, [.. keys.Select(key => TestBatch.Put(key, "1"))]);
            world.RunFor(Step);
        }

        Assert.Equal(splits, world.Map.HandOffs.Count + world.Map.EndedHandOffs.Count > 0);
        if (splits) return;
        var plan = world.WaitForLeaderOf(GroupId.Meta).Node.Balancer.Latest!.Plan;
        Assert.Equal(BalanceState.Balanced, plan.State);
        Assert.Contains("a split would use the same CPUs", plan.Summary, StringComparison.Ordinal);
    }

    /// <summary>A part of each request's CPU time is spent in collections, which stop all other cores.</summary>
    [Theory]
    [InlineData(2, 2, 1.0, true), InlineData(32, 32, 1.0, true), InlineData(384, 384, 1.0, true)]
    [InlineData(1, 1, 1.0, true, 0.25), InlineData(1, 1, 0.3, false, 0.25)]
    [InlineData(64, 2, 1.0, true), InlineData(64, 64, 0.3, false), InlineData(64, 2, 0.3, false)]
    public void Saturating_reads_cause_a_split_with_any_number_of_CPUs(int processors, int usable, double load,
        bool splits, double? quota = null)
    {
        using var world = new VirtualCluster(1, 3)
        {
            Configure = options => options with
            {
                DataGroups = 4, BalanceNewCluster = true,
                BalancingPolicy = new() { LoadMin = 64, LoadDelay = TimeSpan.FromSeconds(2) },
            },
        };
        foreach (var node in world.Nodes)
        {
            node.Cores = new(processors, usable);
            node.CpuQuota = quota;
            node.Start();
        }
        world.WaitUntilReady();
        var random = new Random(processors);
        var collectedShare = 0.04 + 0.06 * random.NextDouble();
        var cpuPerStep = load * Step * (quota ?? 1 / (collectedShare + (1 - collectedShare) / usable));

        for (var i = 0; i < 100 && world.Map.HandOffs.Count + world.Map.EndedHandOffs.Count == 0; i++)
        {
            foreach (var node in world.Nodes)
            {
                node.CpuTimePerCore += cpuPerStep / processors;
                node.GarbageCollectionTime += cpuPerStep * collectedShare;
            }
            for (var read = 0; read < 25; read++) Assert.Null(world.Get($"a{random.Next(1000):000}"));
            world.RunFor(Step);
        }

        Assert.Equal(splits, world.Map.HandOffs.Count + world.Map.EndedHandOffs.Count > 0);
    }
}
