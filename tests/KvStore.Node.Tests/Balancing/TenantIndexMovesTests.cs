using System.Text;
using KvStore.Node.Balancing;
using KvStore.Node.Measures;
using KvStore.Node.Reports;
using KvStore.Node.Tests.IndexedWrites;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Balancing;

/// <summary>The records of a per-tenant index are in two groups, which are divided at the tenant "m".</summary>
public sealed class TenantIndexMovesTests
{
    private static readonly GroupId[] Groups = [new(2), new(3)];

    [Theory]
    [InlineData(IndexLimits.RangesForPiecesMax - 2, 2)]
    [InlineData(IndexLimits.RangesForPiecesMax - 1, 1)]
    public void A_new_index_is_cut_only_if_the_cluster_has_room(int ranges, int pieces) =>
        Assert.Equal(pieces, MapWith(ranges).Ranges.Count - ranges);

    [Fact]
    public void At_the_limit_of_ranges_the_entries_stay_and_the_reason_is_reported_until_there_is_room()
    {
        var map = MapWith(IndexLimits.RangesForPiecesMax - 1);
        var stuck = PlanOf(map);
        Assert.Equal((0, BalanceState.Stuck), (stuck.Steps.Count, stuck.State));
        Assert.Contains("the index 'local' cannot follow", stuck.Summary, StringComparison.Ordinal);

        var merged = map.Next(ranges: [map.Ranges[0] with { End = map.Ranges[1].End }, .. map.Ranges.Skip(2)]);
        var step = Assert.Single(PlanOf(merged).Steps);
        Assert.Equal((HandOffPart.Upper, """["m"]""", Groups[1]),
            (step.Part, IndexValues.Describe(step.SplitKey.Span), step.Target));
    }

    [Fact]
    public void Records_are_weighed_with_their_entries_which_never_move_alone()
    {
        var survey = SurveyOf(MapWith(ranges: 2));
        var (moves, own) = (new IndexMoves(survey), survey.Groups[1].Ranges);
        var half = new RangePart(own[0].Descriptor, HandOffPart.Upper, Bytes("acct/t/"), 500, 0, IsLoadSteady: true);
        Assert.Equal<double?>([2000, 1000, null],
            new[] { RangePart.Whole(own[0]), half, RangePart.Whole(own[1]) }
                .Select(part => moves.WithFollowers(part)?.Bytes));
    }

    [Theory]
    [InlineData(70, 70, false)]
    [InlineData(80, 50, true)]
    [InlineData(50, 80, true)]
    public void Only_a_tenant_that_dominates_its_range_is_cut(int bytesPercent, int loadPercent, bool isCut)
    {
        var units = new TenantUnits(MapWith(ranges: 2), KeyspaceId.Default);
        var rule = new ShardingRule(Colocation.Anywhere, []);
        var buckets = KeysWith(bytesPercent).ConvertAll(key => new KeyBucket(key, key, Bytes: 10));

        var profile = RangeDistributionEstimator.WithLoad(RangeDistributionEstimator.OfSize(rule, units.Round(buckets)),
            rule, buckets, KeysWith(loadPercent), units);

        var cuts = profile.Cuts.Select(cut => Encoding.UTF8.GetString(cut.Key.Span)).ToList();
        Assert.Contains("acct/t", cuts);
        Assert.Equal(isCut ? ["acct/m/"] : [], cuts.Where(cut => cut.Length > 7).Select(cut => cut[..7]).Distinct());

        static List<byte[]> KeysWith(int percent) =>
            [.. Enumerable.Range(0, 100).Select(i => Bytes($"acct/{(i < percent ? 'm' : 't')}/users/{i:00}"))];
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    /// <summary>Creates the index in a cluster with this many ranges, most of which precede the records.</summary>
    private static ClusterMap MapWith(int ranges)
    {
        byte[][] bounds =
            [[], .. Enumerable.Range(0, ranges - 2).Select(i => Bytes($"{i:0000}")), Bytes("acct/m/"), []];
        var records = Enumerable.Range(0, ranges).Select(i => new RangeDescriptor(new RangeId((ulong)i + 1), Epoch: 1,
            Groups[i == ranges - 1 ? 1 : 0], KeyspaceId.Default, bounds[i], bounds[i + 1]));
        var map = new ClusterMap(new byte[32], revision: 1, clusterVersion: 8, nodes: [],
            [.. Groups.Select(id => new GroupDescriptor(id, []))], [.. records],
            [new KeyspaceDescriptor(KeyspaceId.Default, "default", Colocation.Anywhere)]);
        return IndexCatalogChanges.Create(map, new() { Definition = Accounts.ByTenantEmail }).Map!
            .Next(balancing: BalancingMode.On);
    }

    private static ClusterSurvey SurveyOf(ClusterMap map)
    {
        var report = new RangeReport(Keys: 1, Bytes: 1000, 0, NodeId.None, null);
        var groups = Groups.Select(id => new GroupLoadSnapshot(id, Bytes: 1, Share: 1, Load: 0)
        {
            Ranges = [.. map.Ranges.Where(range => range.Group == id)
                .Select(range => new RangeLoadSnapshot(range, report, TimeSpan.Zero))],
        });
        var pool = new ClusterSurvey(map, [.. groups], HandOffHistory.Empty, Now: default) { LoadLimit = 1000 };
        return pool with { Pools = [pool] };
    }

    private static BalancePlan PlanOf(ClusterMap map) => Planner.Plan(SurveyOf(map), new BalancingPolicy());
}
