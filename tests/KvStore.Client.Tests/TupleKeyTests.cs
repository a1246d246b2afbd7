namespace KvStore.Client.Tests;

public sealed class TupleKeyTests
{
    private static readonly DateTimeOffset Noon = new(2026, 3, 1, 13, 0, 0, TimeSpan.FromHours(1));

    /// <summary>
    /// Key parts in ascending order, each with its encoding. Applications have stored these encodings in their keys, so
    /// they must not change.
    /// </summary>
    private static readonly (KvKeyPart Value, string Text)[] Ascending =
    [
        (false, "b:false"), (true, "b:true"),
        (DateOnly.MinValue, "d:0001-01-01"), (new DateOnly(2026, 3, 1), "d:2026-03-01"),
        (double.NegativeInfinity, "f:000fffffffffffff"), (-1.5, "f:4007ffffffffffff"), (-0.0, "f:8000000000000000"),
        (1.5, "f:bff8000000000000"),
        (new Guid("7fffffff-0000-0000-0000-00000000000a"), "g:7fffffff-0000-0000-0000-00000000000a"),
        (new Guid("80000000-0000-0000-0000-000000000000"), "g:80000000-0000-0000-0000-000000000000"),
        (long.MinValue, "i:H0776627963145224191"), (-10, "i:Y89"), (-9, "i:Z0"), (-1, "i:Z8"), (0, "i:a0"),
        (9u, "i:a9"), (10L, "i:b10"), (ulong.MaxValue, "i:t18446744073709551615"),
        (decimal.MinValue, "n:>20771837485735662406456049664"), (-10m, "n:Y89"), (-1.25m, "n:Z7.75"), (-1m, "n:Z8"),
        (-1e-28m, "n:Z8.9999999999999999999999999999"), (-0.0m, "n:a0"), (0.05m, "n:a0.05"), (0.5m, "n:a0.5"),
        (19.00m, "n:b19"), (19.90m, "n:b19.9"), (19.99m, "n:b19.99"),
        (decimal.MaxValue, "n:}79228162514264337593543950335"),
        ("", "s:"), ("\0", "s:%00"), ("a", "s:a"), ("a b", "s:a%20b"), ("a#", "s:a%23"), ("a%23", "s:a%2523"),
        ("a-b", "s:a-b"), ("a/b", "s:a/b"), ("é", "s:é"), ("\U0001F600", "s:\U0001F600"),
        (DateTimeOffset.MinValue, "t:0001-01-01T00:00:00.0000000Z"), (Noon, "t:2026-03-01T12:00:00.0000000Z"),
        (Array.Empty<byte>(), "x:"), (new byte[] { 0 }, "x:00"), (new byte[] { 0, 255 }, "x:00FF"),
    ];

    private enum Wide : ulong
    {
        Last = ulong.MaxValue,
    }

    [Fact]
    public void The_encoding_is_stable_ordered_and_reversible()
    {
        var keys = Ascending.Select(each => KvKey.Of("n", each.Value)).ToList();
        Assert.Equal(Ascending.Select(each => $"n/{each.Text}#"), keys.Select(key => key.ToString()));
        Assert.Equal(keys, Enumerable.Reverse(keys).Order());
        Assert.Equal(Ascending.Select(each => each.Value), keys.Select(key => KvKey.Parse(key)[1]));
        Assert.Equal("Boolean Date Double Guid Integer Decimal String Time Bytes",
            string.Join(' ', keys.Select(key => key[1].Kind).Distinct()));
    }

    [Fact]
    public void Other_types_share_the_encoding_of_an_integer_a_string_or_a_time()
    {
        Assert.Equal(KvKey.Of("n", 5, -1, ulong.MaxValue, 7, 8, 9, 10, 11, "a"),
            KvKey.Of("n", DayOfWeek.Friday, (DayOfWeek)(-1), Wide.Last, (byte)7, (ushort)8, (short)9,
                TimeSpan.FromTicks(10), new TimeOnly(11), 'a'));
        Assert.Equal(KvKey.Of("n", Noon, Noon, Noon),
            KvKey.Of("n", Noon.UtcDateTime, Noon.LocalDateTime, new DateTime(Noon.UtcTicks, DateTimeKind.Unspecified)));

        var key = KvKey.Parse(KvKey.Of("n", DayOfWeek.Friday, Wide.Last, DateOnly.MaxValue));
        Assert.Equal((DayOfWeek.Friday, Wide.Last, DateOnly.MaxValue),
            (key[1].AsEnum<DayOfWeek>(), key[2].AsEnum<Wide>(), key[3].AsDate()));
        Assert.Throws<OverflowException>(() => key[2].AsEnum<DayOfWeek>());
    }

    [Fact]
    public void Random_decimals_sort_by_value()
    {
        var random = new Random(40);
        var numbers = Enumerable.Range(0, 5000).Select(_ => new decimal(Bits(), Bits(), Bits(),
            isNegative: random.Next(2) == 0, scale: (byte)random.Next(29))).ToList();
        var keys = numbers.Select(number => KvKey.Of("n", number, "z")).Order();
        Assert.Equal(numbers.Order(), keys.Select(key => KvKey.Parse(key)[1].AsDecimal()));

        int Bits() => random.Next(2) == 0 ? 0 : (int)random.NextInt64() >> random.Next(32);
    }

    [Fact]
    public void Random_tuples_sort_by_value_and_a_prefix_matches_only_its_extensions()
    {
        var random = new Random(39);
        const string alphabet = "\0 !#$%&/09Aa~é";
        var tuples = Enumerable.Range(0, 2000).Select(_ => (
            Text: new string(random.GetItems(alphabet.AsSpan(), random.Next(3))),
            Number: random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64),
            Real: (random.NextDouble() - 0.5) * Math.Pow(10, random.Next(-300, 300)))).ToList();
        var keys = tuples.Select(each => KvKey.Of("n", each.Text, each.Number, each.Real)).Order().ToList();
        Assert.Equal(
            tuples.OrderBy(each => each.Text, StringComparer.Ordinal).ThenBy(each => each.Number)
                .ThenBy(each => each.Real),
            keys.Select(key => KvKey.Parse(key))
                .Select(key => (key[1].AsString(), key[2].AsInt64(), key[3].AsDouble())));
        Assert.Equal(tuples.Count(each => each.Text == "a"),
            keys.Count(key => key.Bytes.Span.StartsWith(KvKey.Of("n", "a").Bytes.Span)));
    }

    [Theory]
    [InlineData("")]
    [InlineData("orders")]
    [InlineData("/s:a#")]
    [InlineData("n/17")]
    [InlineData("n/s:a")]
    [InlineData("n/#")]
    [InlineData("n/q:a#")]
    [InlineData("n/b:yes#")]
    [InlineData("n/i:#")]
    [InlineData("n/i:b07#")]
    [InlineData("n/i:Z9#")]
    [InlineData("n/i:H0000000000000000000#")]
    [InlineData("n/i:t18446744073709551616#")]
    [InlineData("n/d:2026-02-30#")]
    [InlineData("n/n:a1.#")]
    [InlineData("n/n:a1.50#")]
    [InlineData("n/n:a1.00000000000000000000000000001#")]
    [InlineData("n/n:}79228162514264337593543950335.9#")]
    [InlineData("n/s:%41#")]
    [InlineData("n/s:%#")]
    [InlineData("n/x:0#")]
    [InlineData("n/f:7fffffffffffffff#")]
    [InlineData("n/f:ffffffffffffffff#")]
    public void Only_the_exact_encoding_of_a_tuple_is_decoded(string text) =>
        Assert.Contains($"'{text}'", Assert.Throws<KvInvalidArgumentException>(() => KvKey.Parse(text)).Message);

    [Fact]
    public void Misuse_is_reported()
    {
        Assert.False(KvKey.TryParse(new byte[] { 0xFF, (byte)'/' }, out _));
        Assert.Throws<KvInvalidArgumentException>(() => KvKey.Of("a/b"));
        Assert.Throws<KvInvalidArgumentException>(() => KvKey.Of(""));
        Assert.Throws<KvInvalidArgumentException>(() => KvKey.Of("n", double.NaN));
        Assert.Throws<KvInvalidArgumentException>(() => KvKey.Of("n", "\ud800"));
        var key = KvKey.Of("n", "a").Append(long.MaxValue);
        Assert.Contains("String, not Integer", Assert.Throws<InvalidOperationException>(() => key[1].AsInt64()).Message);
        Assert.Throws<OverflowException>(() => key[2].AsInt32());
        Assert.Throws<ArgumentOutOfRangeException>(() => key[3]);
    }
}
