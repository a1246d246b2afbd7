using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Tests.Engine;

public sealed class EntrySortTests
{
    private sealed class Keys(byte[][] keys) : IKeySource
    {
        public ReadOnlySpan<byte> KeyOf(int entry) => keys[entry];
    }

    /// <summary>
    /// The keys use few distinct bytes, including zero. Some are therefore prefixes of others, share long prefixes, or
    /// differ only in their trailing zeros.
    /// </summary>
    [Theory]
    [InlineData(0), InlineData(1), InlineData(2), InlineData(3000)]
    public void Entries_come_in_the_order_of_their_keys(int count)
    {
        var random = new Random(count);
        byte[][] keys = [
            .. Enumerable.Range(0, count).Select(_ => new byte[random.Next(40)]).Select(Fill).DistinctBy(
                Convert.ToHexString)];
        int[] entries = [.. Enumerable.Range(0, keys.Length)];
        random.Shuffle(entries);

        EntrySort.Sort(new Keys(keys), entries);

        Assert.Equal(
            Enumerable.Range(0, keys.Length).Order(
                Comparer<int>.Create((a, b) => keys[a].AsSpan().SequenceCompareTo(keys[b]))), entries);

        byte[] Fill(byte[] key)
        {
            for (var i = 0; i < key.Length; i++) key[i] = (byte)(random.Next(12) switch { 0 => 1, 1 => 255, _ => 0 });
            return key;
        }
    }
}
