using System.Text;
using KvStore.Node.Measures;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Balancing;

public sealed class RangeDistributionEstimatorTests
{
    private static readonly ShardingRule ByPrefix = new(Colocation.ByPrefix, []);
    private static readonly ShardingRule Spread = new(Colocation.ByPrefix, [Bytes("user/")]);

    private static readonly List<KeyBucket> Buckets =
    [
        new(Bytes("order/1"), Bytes("order/9"), 1000),
        .. Enumerable.Range(0, 90).Select(i => new KeyBucket(Bytes($"user/{i:00}0"), Bytes($"user/{i:00}9"), 100)),
    ];

    [Fact]
    public void A_unit_is_never_cut_and_is_named_until_it_is_spread()
    {
        var (whole, spread) = (RangeDistributionEstimator.OfSize(ByPrefix, Buckets),
            RangeDistributionEstimator.OfSize(Spread, Buckets));

        Assert.Equal([("u", 0.1)], whole.Cuts.Select(cut => (Text(cut.Key), Math.Round(cut.BytesBelow, 3))));
        Assert.Equal(("user/", 0.9),
            (Text(whole.LargePrefixes[0].Prefix), Math.Round(whole.LargePrefixes[0].Fraction, 3)));
        Assert.Contains(spread.Cuts, cut => Text(cut.Key) == "user/4" && Math.Abs(cut.BytesBelow - 0.5) < 0.001);
        Assert.Equal(["order/"], spread.LargePrefixes.Select(unit => Text(unit.Prefix)));
    }

    [Theory]
    [InlineData("uniform", true, null)]
    [InlineData("uniform", false, RangeAdviceKind.BusyPrefix)]
    [InlineData("one key", true, RangeAdviceKind.HotKey)]
    [InlineData("ascending", true, RangeAdviceKind.SequentialKeys)]
    [InlineData("ascending", false, RangeAdviceKind.SequentialKeys)]
    [InlineData("descending", true, RangeAdviceKind.SequentialKeys)]
    [InlineData("two streams", true, null)]
    public void A_load_that_no_cut_divides_gets_its_reason(string pattern, bool isSpread, RangeAdviceKind? expected)
    {
        var (random, rule) = (new Random(1), isSpread ? Spread : ByPrefix);
        var requests = Enumerable.Range(0, 256).Select(i => Bytes(pattern switch
        {
            "uniform" => $"user/{random.Next(900):000}",
            "one key" => i % 10 == 0 ? $"user/{random.Next(900):000}" : "user/500",
            "ascending" => $"user/{i + random.Next(8):000}",
            "descending" => $"user/{900 - i:000}",
            _ => $"user/{i % 2 * 500 + i:000}",
        })).ToList();

        var profile = RangeDistributionEstimator.WithLoad(RangeDistributionEstimator.OfSize(rule, Buckets), rule,
            Buckets, requests);

        Assert.Equal(expected, profile.Hotspot?.Kind);
        Assert.All(profile.Cuts, cut => Assert.True(rule.AllowsCutAt(cut.Key.Span)));
        // A split inside a stream of sequential keys would divide only the past requests, and not the future load.
        if (pattern == "two streams")
            Assert.DoesNotContain(profile.Cuts,
                cut => cut.IsLoadSteady && Math.Abs(cut.LoadBelow - Math.Round(cut.LoadBelow * 2) / 2) > 0.08);
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
