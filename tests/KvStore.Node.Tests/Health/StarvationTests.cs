using KvStore.Node.Health;
using KvStore.Raft;
using KvStore.Simulation.Faults;
using KvStore.Tests;

namespace KvStore.Node.Tests.Health;

public sealed class StarvationTests : IDisposable
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started(1);

    /// <summary>The period in milliseconds, and the percentage of it in which a node runs.</summary>
    public static TheoryData<int, int> Cycles()
    {
        var (cycles, random) = (new TheoryData<int, int> { { 100, 15 }, { 50, 15 }, { 5, 25 } }, new VirtualRandom(1));
        for (var period = 8; period < 30_000; period *= TestSize.Of(4, 2))
            cycles.Add(random.LogUniform(period, 2 * period - 1), random.LogUniform(2, 30));
        return cycles;
    }

    public void Dispose() => _cluster.Dispose();

    [Theory, MemberData(nameof(Cycles))]
    [Trait("Category", "Long")]
    public void A_starved_node_gives_up_its_leaderships_at_any_period(int milliseconds, int percent)
    {
        var (victim, period) = (_cluster.WaitForLeaderOf(GroupId.Meta), TimeSpan.FromMilliseconds(milliseconds));
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        var end = StarvedNode.Starve(_cluster, victim, new(period, percent));
        _cluster.RunFor(TimeSpan.FromSeconds(15) + 4 * period);

        Assert.Equal((Ailment.Starved, false), (AilmentOf(victim), victim.Node.Health.Status.IsRecovering));
        Assert.Empty(victim.Node.LedReplicas);

        end();
        _cluster.RunFor(TimeSpan.FromSeconds(40) + 4 * period);
        Assert.Equal(Ailment.None, AilmentOf(victim));
    }

    [Theory, MemberData(nameof(Cycles))]
    public void No_node_is_sick_if_all_are_starved_alike(int milliseconds, int percent)
    {
        var period = TimeSpan.FromMilliseconds(milliseconds);
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        foreach (var node in _cluster.Nodes)
            _cluster.Clock.After(_cluster.Random.Between(TimeSpan.Zero, period),
                () => StarvedNode.Starve(_cluster, node, new(period, percent)));
        _cluster.RunFor(TimeSpan.FromSeconds(20) + 5 * period);

        Assert.All(_cluster.Nodes, node => Assert.Equal(Ailment.None, AilmentOf(node)));
    }

    /// <summary>A leader uses up its quota, and is throttled for the rest of each period.</summary>
    [Theory]
    [InlineData(15, 100, "Starved"), InlineData(25, 100, "Starved"), InlineData(15, 15, "None")]
    [InlineData(50, 50, "None"), InlineData(50, 100, "None")]
    public void A_saturated_node_is_starved_only_if_its_peers_have_a_far_higher_quota(int percent, int peersPercent,
        string expected)
    {
        var (leader, period) = (_cluster.WaitForLeaderOf(GroupId.Meta), TimeSpan.FromMilliseconds(100));
        foreach (var node in _cluster.Nodes) node.CpuQuota = (node == leader ? percent : peersPercent) / 100.0;
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        StarvedNode.Starve(_cluster, leader, new(period, percent));
        for (var i = 0; i < 200; i++)
        {
            leader.CpuTimePerCore += period * percent / 100;
            _cluster.RunFor(period);
        }

        Assert.Equal(expected, $"{AilmentOf(leader)}");
    }

    [Fact]
    public void One_long_stall_forms_no_pattern_with_earlier_ones()
    {
        var victim = _cluster.WaitForLeaderOf(GroupId.Meta);
        foreach (var seconds in (int[])[2, 2, 60])
        {
            _cluster.RunFor(TimeSpan.FromSeconds(10));
            victim.Freeze(TimeSpan.FromSeconds(seconds));
        }
        _cluster.RunFor(TimeSpan.FromSeconds(65));

        Assert.Equal(Ailment.None, AilmentOf(victim));
    }

    private static Ailment AilmentOf(VirtualNode node) => node.Node.Health.Status.Ailment;
}
