using System.Text;
using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

public sealed class KeyHistogramTests
{
    /// <summary>
    /// Every key has 8 bytes. The values have 8 bytes in the lower half of the keys, and 40 bytes in the upper half.
    /// </summary>
    [Theory]
    [InlineData(0, 0)]
    [InlineData(10, 0)]
    [InlineData(3_000, 0)]
    [InlineData(60_000, 0)]
    [InlineData(60_000, 20_000)]
    public void The_buckets_follow_the_bytes_of_the_keys_that_the_range_still_has(int keys, int givenAway)
    {
        using var twins = new StoreTwins("memory");
        using var store = twins.Open();
        var (range, revision) = (store.CreateRange(new RangeIncarnation(1)), new Revision(1));
        var order = Enumerable.Range(0, keys).ToArray();
        new Random(1).Shuffle(order);
        foreach (var (sub, key) in order.Index())
            range.Put(KeyOf(key), new byte[key < keys / 2 ? 8 : 40], revision, (uint)sub, lease: 0);
        range.Publish(revision);
        if (givenAway > 0) range = store.NarrowRange(range.Incarnation, KeyOf(givenAway), default);

        var buckets = KeyHistogram.Of(range);

        var lower = buckets.Where(bucket => Compare(bucket.First, KeyOf(keys / 2)) < 0).Sum(bucket => bucket.Bytes);
        Assert.InRange(lower - 16 * (keys / 2 - givenAway), -0.02 * range.Bytes, 0.02 * range.Bytes);
        Assert.InRange(buckets.Sum(bucket => bucket.Bytes), 0.95 * range.Bytes, 1.05 * range.Bytes);
        Assert.InRange(buckets.Count, Math.Min(keys, 128), 512);
        Assert.All(buckets, bucket => Assert.True(Compare(bucket.First, KeyOf(givenAway)) >= 0));
        Assert.All(buckets.Zip(buckets.Skip(1)), pair => Assert.True(Compare(pair.First.Last, pair.Second.First) < 0));
    }

    private static byte[] KeyOf(int number) => Encoding.ASCII.GetBytes($"k{number:0000000}");

    private static int Compare(byte[] first, byte[] second) => first.AsSpan().SequenceCompareTo(second);
}
