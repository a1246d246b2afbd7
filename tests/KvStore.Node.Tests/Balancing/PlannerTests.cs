using KvStore.Node.Balancing;
using KvStore.Raft;
using KvStore.Simulation.Balancing;
using KvStore.StateMachine.Placement;
using KvStore.Tests;

namespace KvStore.Node.Tests.Balancing;

/// <summary>The planner on a modelled cluster, with the real map, placement and waiting times.</summary>
public sealed class PlannerTests
{
    private const int Cells = 4096;
    private static readonly int Seeds = TestSize.Of(4, 25);
    private const double Mebibyte = 1 << 20;

    private static readonly TimeSpan Quiet = TimeSpan.FromMinutes(12), Limit = TimeSpan.FromHours(3);

    private static readonly BalancingPolicy AnySize = new() { SplitBytesMin = 0 };

    [Theory]
    [InlineData(4, 8)]
    [InlineData(5, 240)]
    [InlineData(6, 5)]
    [InlineData(6, 240)]
    [InlineData(9, 2000)]
    public void A_grown_cluster_becomes_even_within_minutes_and_moves_each_byte_once(int nodes, double mebibytes)
    {
        var cluster = Filled(mebibytes);
        cluster.GrowTo(nodes);

        Assert.True(cluster.RunUntilQuiet(Quiet, Limit));

        Assert.InRange(cluster.LastMoveAt - default(MonotonicTime), TimeSpan.Zero, TimeSpan.FromMinutes(3));
        // Four or five nodes cannot be balanced evenly, because a node that is alone in its zone must hold a replica of
        // every group.
        Assert.InRange(cluster.NodeImbalance, 1, nodes == 4 ? 1.34 : nodes == 5 ? 1.67 : 1.15);
        Assert.All(cluster.Groups, group => Assert.True(cluster.BytesOf(group.Id) > 0));
        Assert.InRange(cluster.Copied.HandOffs / 3 / cluster.Data.TotalBytes, 0.5, 1.05);
        Assert.Equal(BalanceState.Balanced, cluster.Plan!.State);
    }

    [Fact]
    public void Groups_on_nodes_with_fewer_replicas_get_larger_shares_so_that_the_nodes_are_even()
    {
        int[][] placement = [[1, 2, 3], [1, 2, 3], [1, 4, 5], [2, 4, 5], [3, 4, 5], [1, 2, 3]];
        var groups = placement.Select((nodes, i) => new GroupDescriptor(new((ulong)i + 1),
            [.. nodes.Select(node => new ReplicaDescriptor(default, new((ulong)node), ReplicaKind.Voter))])).ToList();

        var weights = GroupSizeTargets.WeightsOf(groups);

        var held = Enumerable.Range(1, 5).Select(node => weights.Where((_, i) => placement[i].Contains(node)).Sum());
        // With groups of equal size, the fullest node would hold 4 groups against an average of 3.6, a ratio of 1.11.
        Assert.InRange(held.Max() / held.Average(), 1, 1.05);
    }

    [Theory]
    [InlineData(3, 300)]
    [InlineData(6, 3)]
    public void A_small_cluster_is_left_alone(int nodes, double mebibytes)
    {
        var cluster = Filled(mebibytes);
        cluster.Data.SetLoad(_ => 400.0 / Cells);
        cluster.GrowTo(nodes);

        cluster.RunFor(TimeSpan.FromMinutes(5));

        Assert.Empty(cluster.Ended);
    }

    [Theory]
    [InlineData(1000, 1, "a keyspace below 1.0 GiB is not split")]
    [InlineData(1100, 8, "close to its share")]
    public void By_default_only_a_large_keyspace_spreads_over_new_nodes(double mebibytes, int groups, string reason)
    {
        var cluster = Filled(mebibytes, new BalancingPolicy());
        cluster.GrowTo(6);

        cluster.RunFor(TimeSpan.FromMinutes(5));

        Assert.Equal((groups, BalanceState.Balanced), (GroupsUsed(cluster), cluster.Plan!.State));
        Assert.Contains(reason, cluster.Plan.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void A_high_rate_splits_nothing_until_it_saturates_the_leader()
    {
        var cluster = Filled(1, new BalancingPolicy());
        cluster.GroupCapacity = 10 * Cells;
        cluster.Data.SetLoad(_ => 4);
        cluster.RunFor(TimeSpan.FromMinutes(5));
        Assert.Empty(cluster.Ended);
        Assert.Contains("at only 40% utilization", cluster.Plan!.Summary, StringComparison.Ordinal);

        cluster.Data.SetLoad(_ => 10);
        cluster.RunFor(TimeSpan.FromMinutes(2));

        Assert.InRange(GroupsUsed(cluster), 2, 4);
    }

    [Theory]
    [InlineData(3, false, 0, false)] // Every node would still process every write.
    [InlineData(3, true, 0, true)]
    [InlineData(12, false, 0, true)]
    [InlineData(12, false, 1, false)] // Every write would need two-phase commit, as with an index.
    public void Saturating_writes_split_only_where_that_pays(int nodes, bool isApplyBound, double crossing, bool splits)
    {
        var cluster = Filled(1, new BalancingPolicy());
        (cluster.IsApplyBound, cluster.CrossingFraction) = (isApplyBound, crossing);
        cluster.GrowTo(nodes);
        cluster.Data.SetLoad(_ => 10);

        cluster.RunFor(TimeSpan.FromMinutes(5));

        Assert.Equal(splits, cluster.Ended.Count > 0);
    }

    [Fact]
    public void A_whole_range_moves_before_any_is_split()
    {
        var cluster = Filled(1, new BalancingPolicy());
        cluster.CutInto(cluster.Map.Ranges.Count + 1);
        cluster.Data.SetLoad(_ => 900.0 / Cells);

        cluster.RunFor(TimeSpan.FromMinutes(5));

        Assert.Null(Assert.Single(cluster.Ended).HandOff.Kept);
    }

    [Theory]
    [InlineData(1, 300, 0.1, 1)] // One group has the capacity.
    [InlineData(1, 300, 0, 4)] // The split costs nothing.
    [InlineData(1, 3000, 0.1, 4)] // The split pays.
    [InlineData(2000, 300, 0.1, 4)] // The size needs the split.
    public void A_split_is_undone_if_it_does_not_pay(double mebibytes, double load, double parts, int groups)
    {
        var cluster = Filled(mebibytes, new BalancingPolicy());
        cluster.CutInto(cluster.Map.Ranges.Count + 3);
        cluster.ScatterRanges();
        cluster.Data.SetLoad(_ => load / Cells);
        cluster.PartFraction = parts;
        cluster.RunFor(TimeSpan.FromMinutes(9));
        Assert.Empty(cluster.Ended);

        cluster.RunFor(TimeSpan.FromMinutes(20));

        Assert.Equal((groups, 4 - groups), (GroupsUsed(cluster), cluster.Ended.Count));
    }

    [Fact]
    public void Bursts_of_load_move_nothing()
    {
        var cluster = Filled(1);
        for (var burst = 0; burst < 10; burst++)
        {
            cluster.Data.SetLoad(_ => 100);
            cluster.RunFor(TimeSpan.FromSeconds(45));
            cluster.Data.SetLoad(_ => 0);
            cluster.RunFor(TimeSpan.FromSeconds(30));
        }

        Assert.Empty(cluster.Ended);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(6)]
    [InlineData(18)]
    public void Lasting_load_on_a_few_keys_is_spread_within_three_minutes(int nodes)
    {
        var cluster = Filled(100);
        cluster.GrowTo(nodes);
        Assert.True(cluster.RunUntilQuiet(TimeSpan.FromMinutes(1), Limit));

        cluster.Data.SetLoad(cell => cell is >= 1000 and < 1150 ? 200 : 0);
        cluster.RunFor(TimeSpan.FromMinutes(3));

        Assert.InRange(cluster.LoadImbalance, 1, 1.65);
        Assert.True(cluster.RunUntilQuiet(Quiet, Limit));
    }

    [Fact]
    public void One_hot_key_is_not_passed_around()
    {
        var cluster = Filled(1);
        cluster.Data.SetLoad(cell => cell == 7 ? 10_000 : 0);

        cluster.RunFor(TimeSpan.FromMinutes(15));

        Assert.Empty(cluster.Ended);
        Assert.Equal(BalanceState.Stuck, cluster.Plan!.State);
    }

    [Fact]
    public void Aborted_hand_offs_are_repeated_ever_more_slowly_and_balancing_recovers_afterwards()
    {
        var cluster = Filled(100);
        cluster.Aborts = _ => true;
        cluster.GrowTo(6);

        cluster.RunFor(TimeSpan.FromMinutes(20));

        Assert.InRange(cluster.Ended.Count, 5, 8);
        Assert.Equal(BalanceState.Stuck, cluster.Plan!.State);
        Assert.Contains("were aborted", cluster.Plan.Summary, StringComparison.Ordinal);
        cluster.Aborts = _ => false;
        cluster.RunFor(TimeSpan.FromMinutes(20));
        Assert.InRange(cluster.NodeImbalance, 1, 1.15);
    }

    [Fact]
    public void A_paused_cluster_moves_nothing_and_groups_with_a_missing_replica_take_no_part()
    {
        var cluster = Filled(100);
        cluster.GrowTo(6);
        cluster.RunFor(TimeSpan.FromSeconds(15));
        cluster.SetMode(BalancingMode.Paused);
        cluster.RunFor(TimeSpan.FromMinutes(2));
        Assert.Empty(cluster.Ended);

        var source = cluster.Map.Find(cluster.Ranges.Single().Group)!;
        var down = cluster.Map.Nodes.First(node => source.Replicas.All(replica => replica.Node != node.Id)).Id;
        cluster.Stop(down);
        cluster.SetMode(BalancingMode.On);
        cluster.RunFor(TimeSpan.FromMinutes(2));

        Assert.NotEmpty(cluster.Ended);
        Assert.All(cluster.Ended, ended => Assert.DoesNotContain(
            cluster.Map.Find(ended.HandOff.TargetGroup)!.Replicas, replica => replica.Node == down));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Emptied_ranges_are_merged_once_they_are_idle_and_have_no_history()
    {
        var cluster = Filled(100);
        cluster.GrowTo(6);
        Assert.True(cluster.RunUntilQuiet(TimeSpan.FromMinutes(1), Limit));
        cluster.CutInto(60);
        cluster.Data.SetBytes(_ => 0);
        cluster.RunFor(TimeSpan.FromMinutes(70));
        Assert.Equal(60, cluster.Map.Ranges.Count);

        cluster.HasHistory = false;

        Assert.True(cluster.RunUntilQuiet(TimeSpan.FromMinutes(70), TimeSpan.FromHours(12)));
        Assert.DoesNotContain(
            cluster.Ranges.Zip(cluster.Ranges.Skip(1)), pair => pair.First.Group == pair.Second.Group);
    }

    [Fact]
    public void Many_small_ranges_in_different_groups_are_brought_together_and_merged()
    {
        var cluster = Filled(0);
        cluster.HasHistory = false;
        cluster.CutInto(30);
        cluster.ScatterRanges();

        Assert.True(cluster.RunUntilQuiet(TimeSpan.FromMinutes(70), TimeSpan.FromHours(12)));

        Assert.InRange(cluster.Map.Ranges.Count, 7, 4 * cluster.Groups.Count);
    }

    /// <summary>Sizes and loads change at random, leaders change, and some hand-offs fail.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void Any_cluster_settles_within_its_limits_and_no_keys_return_to_a_group_that_they_have_just_left()
    {
        var handOffs = 0;
        for (var seed = 0; seed < Seeds; seed++)
        {
            var random = new Random(seed);
            var cluster =
                new ModelCluster(new ModelData(Cells, seed), seed, AnySize) { Aborts = _ => random.Next(20) == 0 };
            for (var phase = 0; phase < 4; phase++)
            {
                cluster.Data.SetBytes(Lumpy(random, Math.Pow(2, random.Next(10, 20))));
                cluster.Data.SetLoad(Lumpy(random, Math.Pow(2, random.Next(-4, 4))));
                cluster.GrowTo(cluster.Map.Nodes.Count + 3 * random.Next(2));
                for (var seconds = random.Next(30, 300); seconds > 0; seconds--)
                {
                    var moving = cluster.Map.HandOffs.Select(handOff => handOff.Id).ToList();
                    if (random.Next(200) == 0) cluster.ChangeMetaLeader();
                    cluster.RunFor(TimeSpan.FromSeconds(1));
                    Assert.InRange(cluster.Map.HandOffs.Count, 0, Math.Max(2, cluster.Map.Nodes.Count / 4));
                    if (cluster.Groups.Exists(group => group.Wanted.Count > 0))
                        Assert.All(cluster.Map.HandOffs, handOff => Assert.Contains(handOff.Id, moving));
                }
            }

            Assert.True(cluster.RunUntilQuiet(Quiet, Limit), $"seed {seed} does not settle: {cluster.Plan!.Summary}");
            AssertNothingReturns(cluster, seed);
            handOffs += cluster.Ended.Count;
        }
        Assert.InRange(handOffs, Seeds * 5, Seeds * 150);
    }

    private static int GroupsUsed(ModelCluster cluster) => cluster.Ranges.DistinctBy(range => range.Group).Count();

    private static void AssertNothingReturns(ModelCluster cluster, int seed)
    {
        var moves = cluster.Ended.FindAll(ended => ended.HandOff is { Phase: HandOffPhase.Committed, IsMerge: false });
        foreach (var (away, leftAt) in moves)
        {
            var (start, end) = cluster.Data.CellsOf(away.Moved);
            Assert.False(moves.Exists(back => back.At > leftAt && back.At - leftAt < cluster.Policy.ReturnDelay
                && back.HandOff.TargetGroup == away.SourceGroup
                && cluster.Data.CellsOf(back.HandOff.Moved) is var (from, to) && from < end && start < to),
                $"seed {seed}: the keys of hand-off {away.Id} came back");
        }
    }

    /// <summary>
    /// Returns an uneven random weight for each cell of the keyspace. The weights of 16 contiguous sections differ by
    /// up to a hundredfold, and up to three single cells each weigh a quarter of the expected total.
    /// </summary>
    private static Func<int, double> Lumpy(Random random, double mean)
    {
        var regions = Enumerable.Range(0, 16).Select(_ => Math.Pow(100, random.NextDouble()) / 21).ToArray();
        var lumps = Enumerable.Range(0, random.Next(4)).Select(_ => random.Next(Cells)).ToArray();
        return cell => mean * (lumps.Contains(cell) ? Cells / 4 : regions[cell * regions.Length / Cells]);
    }

    private static ModelCluster Filled(double mebibytes, BalancingPolicy? policy = null)
    {
        var data = new ModelData(Cells, seed: 1);
        data.SetBytes(_ => mebibytes * Mebibyte / Cells);
        return new ModelCluster(data, seed: 1, policy ?? AnySize);
    }
}
