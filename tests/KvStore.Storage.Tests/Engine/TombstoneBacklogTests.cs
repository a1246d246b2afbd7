using System.Text;
using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

/// <summary>A deleted interval disappears for readers at once, and its tombstones are stored later.</summary>
public sealed class TombstoneBacklogTests
{
    private const int Keys = 8 * TombstoneBacklog.StepRecords;

    public static TheoryData<string> Kinds => StoreTwins.Kinds;

    [Theory, MemberData(nameof(Kinds))]
    public void Watches_read_tombstones_that_are_not_stored_yet(string kind)
    {
        using var twins = new StoreTwins(kind);
        using var store = twins.Open();
        var range = Filled(store);
        Assert.Equal(Keys, Delete(range, default));

        using var cursor = range.ReadWrites(new Revision(1));
        var events = new List<string>();
        for (var more = true; more;)
        {
            more = cursor.ReadPage(range.Revision);
            var values = new KeyValue[cursor.Count];
            cursor.Read([.. Enumerable.Range(0, cursor.Count)], values);
            Assert.All(values, value => Assert.Equal((true, 2UL), (value.Deleted, value.Modified.Value)));
            events.AddRange(values.Select(value => Encoding.UTF8.GetString(value.Key.Span)));
        }
        Assert.Equal(Enumerable.Range(0, Keys).Select(TextOf), events);
        store.TombstoneBacklog.Write(Keys - 1);
        Assert.False(store.TombstoneBacklog.IsEmpty);
        store.TombstoneBacklog.Write(1);
        Assert.True(store.TombstoneBacklog.IsEmpty);
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_checkpoint_includes_tombstones_that_were_compacted_before_they_were_stored(string kind)
    {
        using var twins = new StoreTwins(kind);
        using (var store = twins.Open())
        {
            var range = Filled(store);
            Delete(range, new KeyBounds(KeyOf(1), default));
            GroupStoreTests.Put(range, TextOf(Keys - 1), "again", 3);
            range.Compact(range.Revision);
            while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
            Assert.Equal((2, false), (range.Index.Tables.Entries.Count, store.TombstoneBacklog.IsEmpty));
            GroupStoreTests.Checkpoint(store, "");
        }

        using var reopened = twins.Open();
        Assert.Equal([(TextOf(0), "v"), (TextOf(Keys - 1), "again")],
            GroupStoreTests.All(reopened.Ranges.Single(), 3).Select(each => (each.Item1, each.Item2)));
    }

    [Fact]
    public void A_delete_leaves_out_the_keys_that_a_split_has_given_away()
    {
        using var twins = new StoreTwins("memory");
        using (var store = twins.Open())
        {
            var range = Filled(store);
            Assert.Equal(1000, Delete(range, new KeyBounds(KeyOf(500), KeyOf(1500))));
            range = store.NarrowRange(range.Incarnation, KeyOf(100), KeyOf(2000));
            Assert.Equal(900, range.CountNewest(default, int.MaxValue));
            Assert.Equal(range.Bytes, range.NewestBytesIn(default));
            Assert.Equal(900, Delete(range, default));
            GroupStoreTests.Checkpoint(store, "");
        }

        using var reopened = twins.Open();
        Assert.Equal(0, reopened.Ranges.Single().Keys);
    }

    [Fact]
    public void Each_later_write_stores_one_tombstone()
    {
        using var twins = new StoreTwins("memory");
        using var store = twins.Open();
        var range = Filled(store);
        Delete(range, default);
        for (var key = 0; key < Keys; key++)
        {
            Assert.False(store.TombstoneBacklog.IsEmpty);
            range.Put(KeyOf(key), [], new Revision(3), (uint)key, 0);
        }
        Assert.True(store.TombstoneBacklog.IsEmpty);
    }

    private static RangeStore Filled(GroupStore store)
    {
        var range = store.CreateRange(new RangeIncarnation(1));
        for (var key = 0; key < Keys; key++) range.Put(KeyOf(key), "v"u8, new Revision(1), (uint)key, 0);
        range.Publish(new Revision(1));
        return range;
    }

    private static int Delete(RangeStore range, KeyBounds keys)
    {
        var (revision, reported) = (range.Revision.Next, 0u);
        var count = range.DeleteInterval(keys, revision, 0,
            (ReadOnlySpan<byte> _, uint sub, in KeyState _) => Assert.Equal(reported++, sub));
        range.Publish(revision);
        return count;
    }

    private static string TextOf(int key) => $"key/{key:d8}";

    private static byte[] KeyOf(int key) => Encoding.UTF8.GetBytes(TextOf(key));
}
