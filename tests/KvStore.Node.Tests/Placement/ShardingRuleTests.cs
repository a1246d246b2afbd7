using System.Text;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Placement;

public sealed class ShardingRuleTests
{
    private static readonly ReadOnlyMemory<byte>[] Spread = [Bytes("a/"), Bytes("a/b/")];

    [Theory]
    [InlineData(Colocation.ByPrefix, "b/a/b", "b/")]
    [InlineData(Colocation.ByPrefix, "ab", "ab")]
    [InlineData(Colocation.ByPrefix, "a/", "a/")]
    [InlineData(Colocation.ByPrefix, "a/17", "a/17")]
    [InlineData(Colocation.ByPrefix, "a/17/name", "a/17/")]
    [InlineData(Colocation.ByPrefix, "a/b/c/d", "a/b/c/")]
    [InlineData(Colocation.Anywhere, "b/a/b", "b/a/b")]
    [InlineData(Colocation.Keyspace, "b/a/b", "")]
    public void A_unit_ends_at_the_first_separator_that_is_not_spread(Colocation mode, string key, string unit) =>
        Assert.Equal(unit, Encoding.ASCII.GetString(new ShardingRule(mode, Spread).UnitOf(Bytes(key))));

    [Theory]
    [InlineData(Colocation.ByPrefix)]
    [InlineData(Colocation.Anywhere)]
    [InlineData(Colocation.Keyspace)]
    public void The_cut_between_two_keys_is_the_shortest_one_that_divides_no_unit(Colocation mode)
    {
        var rule = new ShardingRule(mode, Spread);
        var keys = Enumerable.Range(1, 5).SelectMany(Words).Order(StringComparer.Ordinal).ToList();
        var cuts = keys.Where(key => rule.AllowsCutAt(Bytes(key))).OrderBy(key => key.Length).ToList();
        var random = new Random(1);
        for (var i = 0; i < 2000; i++)
        {
            var at = random.Next(keys.Count);
            var (lower, upper) = (keys[at], keys[Math.Min(keys.Count - 1, at + random.Next(30))]);
            var shortest = cuts.Find(
                cut => string.CompareOrdinal(lower, cut) < 0 && string.CompareOrdinal(cut, upper) <= 0);

            Assert.Equal(rule.UnitOf(Bytes(lower)).SequenceEqual(rule.UnitOf(Bytes(upper))), shortest is null);
            var found = rule.CutBetween(Bytes(lower), Bytes(upper));
            Assert.Equal(shortest?.Length, found?.Length);
            if (found is not null) Assert.Contains(Encoding.ASCII.GetString(found), cuts);
        }
    }

    private static IEnumerable<string> Words(int length) =>
        length == 0 ? [""] : Words(length - 1).SelectMany(word => "/ab".Select(letter => word + letter));

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);
}
