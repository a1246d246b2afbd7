using KvStore.Raft;

namespace KvStore.Node.Tests.Cluster;

public class LeaderBalanceTests
{
    [Fact]
    [Trait("Category", "Long")]
    public void Leaders_spread_over_nodes_again_after_a_restart_and_then_stay()
    {
        using var cluster = VirtualCluster.Started(1, configure: options => options with { DataGroups = 6 });
        foreach (var node in cluster.Nodes.Skip(1).ToList())
        {
            node.Crash();
            cluster.RunFor(TimeSpan.FromSeconds(5));
            node.Start();
            cluster.WaitUntilReady();
        }
        cluster.RunUntil(() => Led(cluster).All(led => led is 1 or 2 or 3), TimeSpan.FromMinutes(5),
            () => string.Join(", ", Led(cluster)));
        cluster.RunFor(TimeSpan.FromMinutes(2));
        var terms = Terms(cluster);
        cluster.RunFor(TimeSpan.FromMinutes(2));
        Assert.Equal(terms, Terms(cluster));
        Assert.True(Led(cluster).Max() - Led(cluster).Min() <= 1);
    }

    [Theory, InlineData(12, false), InlineData(12, true), InlineData(48, false)]
    [Trait("Category", "Long")]
    public void Leaders_are_even_within_30_seconds_after_a_rolling_restart(int groups, bool crashes)
    {
        using var cluster = VirtualCluster.Started(2, configure: options => options with { DataGroups = groups });
        foreach (var node in cluster.Nodes)
        {
            if (crashes) node.Crash();
            else cluster.Run(node.Node.StopAsync(TimeSpan.FromSeconds(5)));
            if (!crashes) node.Stopped();
            cluster.RunFor(TimeSpan.FromSeconds(1));
            node.Start();
            cluster.WaitUntilReady();
        }
        using var moves = new LeaderMoves(cluster);
        cluster.RunFor(TimeSpan.FromSeconds(28));

        Assert.Equal([groups / 3, groups / 3, groups / 3], Led(cluster));
        Assert.True(moves.Most == 1, $"{moves}");
    }

    [Fact]
    public void A_busy_node_gives_away_one_of_two_busy_groups_within_45_seconds()
    {
        using var cluster =
            VirtualCluster.Started(1, configure: options => options with { DataGroups = 4, BalanceNewCluster = true });
        var keys = "ahoz".Select(letter => $"{letter}").GroupBy(LeaderOf).Single(led => led.Count() == 2).ToList();
        var step = TimeSpan.FromSeconds(0.5);

        for (var i = 0; i < 160; i++)
        {
            foreach (var node in cluster.Nodes) node.CpuTimePerCore += 0.05 * step;
            foreach (var key in keys)
            {
                LeaderOf(key).CpuTimePerCore += 0.35 * step;
                LeaderOf(key).Node.RangeReports.CountReads(cluster.RangeOf(key), 1000);
            }
            cluster.RunFor(step);
            if (i * step > TimeSpan.FromSeconds(45)) Assert.NotEqual(LeaderOf(keys[0]).Id, LeaderOf(keys[1]).Id);
        }

        VirtualNode LeaderOf(string key) => cluster.WaitForLeaderOf(cluster.RangeOf(key).Group);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_voter_that_is_stopping_or_corrupt_is_not_chosen(bool leaderStops)
    {
        using var cluster = VirtualCluster.Started(1, configure: options => options with { DataGroups = 2 });
        var (first, declining) = (cluster.Nodes[0], cluster.Nodes[1]);
        cluster.Network.Filter = (from, _, frame) =>
        {
            foreach (var message in frame.Messages) message.DeclinesLeadership = from == declining.Id;
            return true;
        };
        foreach (var group in cluster.Map.Groups)
        {
            cluster.WaitForLeaderOf(group.Id).Node.TransferLeadership(group.Id, first.Id);
            cluster.RunUntil(() => cluster.LeaderOf(group.Id) == first, TimeSpan.FromSeconds(5));
        }
        cluster.RunFor(TimeSpan.FromSeconds(1));

        if (leaderStops) _ = first.Node.StopAsync(TimeSpan.FromSeconds(5));
        cluster.RunUntil(() => Led(cluster).Skip(1).Sum() == (leaderStops ? 2 : 1), TimeSpan.FromMinutes(1));

        Assert.Equal(0, Led(cluster)[1]);
    }

    private static List<int> Led(VirtualCluster cluster) =>
        [.. cluster.Nodes.Select(node => cluster.Map.Groups.Count(
            group => group.Id != GroupId.Meta && cluster.LeaderOf(group.Id) == node))];

    private static List<Term> Terms(VirtualCluster cluster) =>
        [.. cluster.Map.Groups.Select(group => cluster.Nodes[0].Node.TermOf(group.Id))];
}
