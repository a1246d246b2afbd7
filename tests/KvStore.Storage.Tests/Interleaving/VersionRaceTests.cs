using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index;
using KvStore.Storage.Tests.Engine;
using static KvStore.Storage.Tests.Interleaving.Schedules;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>Tests readers while the writer changes the versions of keys, the hash map and the journal.</summary>
public sealed class VersionRaceTests
{
    /// <summary>
    /// The new version of "a" inherits a skip link to the slot of its compacted first version. The put of "c" refills
    /// that slot, which briefly has the new revision beside its old sub-revision.
    /// </summary>
    [Fact]
    public void A_get_does_not_follow_a_skip_link_into_a_refilled_slot() => Explore(static () =>
    {
        var range = WithLinkToFreedSlot();
        return new Race(() => range.Commit("b", "a", "c"), range.Get("a"));
    });

    [Fact]
    public void A_get_does_not_follow_a_skip_link_into_a_slot_that_its_own_key_refills() => Explore(static () =>
    {
        var range = WithLinkToFreedSlot();
        return new Race(() => range.Commit("b", "a", "a"), range.Get("a"));
    });

    [Fact]
    public void An_overwrite_does_not_change_the_number_of_keys() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit("a");
        return new Race(() => range.Commit("a"), range.CountKeys());
    });

    [Fact]
    public void Keys_are_put_deleted_and_put_again() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit("b", "d");
        return new Race(() =>
        {
            range.Commit("a", "-b");
            range.Commit("b", "d");
        }, AllReads(range, after: 1, "a", "b"));
    });

    [Fact]
    public void A_compaction_frees_slots_that_other_keys_reuse() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit("a", "b", "c");
        range.Commit("a", "-b", "-c");
        range.Commit("c");
        return new Race(() =>
        {
            range.Range.Compact(new Revision(2));
            range.Commit("d", "a");
        }, AllReads(range, after: 2, "a", "b", "c"));
    });

    [Fact]
    public void A_compaction_overtakes_the_readers() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit("a", "b");
        return new Race(() =>
        {
            range.Commit("a", "-b");
            range.Compact();
            range.Commit("c", "a");
        }, AllReads(range, after: 1, "a", "b"));
    });

    [Fact]
    public void A_snapshot_is_taken_during_a_compaction() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit("a", "b");
        return new Race(() =>
        {
            range.Commit("a", "-b");
            range.Compact();
        }, range.ScanSnapshot("a", "z"));
    });

    [Fact]
    public void A_long_history_is_compacted_and_extended() => Explore(static () =>
    {
        var range = new RacedRange();
        for (var i = 0; i < 47; i++) range.Commit("a");
        range.Range.Compact(new Revision(15));
        return new Race(() =>
        {
            range.Range.Compact(new Revision(17));
            range.Commit("a", "a", "a");
        }, range.Get("a"), range.GetAt("a", 17), range.GetAt("a", 16), range.KeepRecord("a"));
    });

    [Fact]
    public void A_long_key_is_replaced_by_another() => Explore(static () =>
    {
        var (range, first, second) = (new RacedRange(), new string('a', 9000), new string('b', 8500));
        range.Commit(first, "c");
        range.Commit("-" + first);
        return new Race(() =>
        {
            range.Compact();
            range.Commit(second);
        }, range.Get(first), range.Scan("a", "z", ScanOrder.Ascending));
    });

    [Fact]
    public void A_shard_of_the_hash_map_grows() => Explore(static () =>
    {
        var keys = Enumerable.Range(0, int.MaxValue).Select(number => $"k{number}")
            .Where(key => KeyHash.Of(RacedRange.Bytes(key)) >> 56 == 0).Take(5).ToArray();
        var range = new RacedRange();
        range.Commit(keys[..3]);
        range.Commit("-" + keys[0]);
        return new Race(() =>
        {
            range.Compact();
            range.Commit(keys[3..]);
        }, [.. keys.Select(range.Get)]);
    });

    [Fact]
    public void The_journal_begins_a_chunk() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit(Enumerable.Repeat("a", Journal.Chunk.Capacity - 1));
        range.Compact();
        return new Race(() => range.Commit("a", "b"), range.ReadJournal(after: 1));
    });

    [Fact]
    public void The_journal_drops_a_chunk() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit(Enumerable.Repeat("a", Journal.Chunk.Capacity - 1));
        range.Compact();
        range.Commit("b", "b");
        range.Commit("c");
        return new Race(() =>
        {
            range.Range.Compact(new Revision(2));
            range.Commit("d");
        }, range.ReadJournal(after: 2));
    });

    [Fact]
    public void The_journal_gains_a_skip_link() => Explore(static () =>
    {
        const ulong Writes = 32 * Journal.Chunk.Capacity;
        var (index, key) = (new KeyIndex(new IndexTables()), RacedRange.Bytes("a"));
        void Put(ulong revision) => index.Add(key, ResidentKeys.PlaceOf(index, key), new() { Modified = revision });
        for (ulong revision = 1; revision <= Writes; revision++) Put(revision);

        return new Race(() =>
        {
            Put(Writes + 1);
            Assert.NotNull(index.Tables.Journal.First.Far);
        }, () =>
        {
            var (place, page) = (index.JournalStart, new IndexPage());
            index.ReadJournal(ref place, after: new Revision(Writes - 1), through: new Revision(Writes), page);
            Assert.Equal(1, page.Count);
        });
    });

    private static RacedRange WithLinkToFreedSlot()
    {
        var range = new RacedRange();
        range.Commit("a", "b", "c");
        range.Commit("a", "b", "c");
        range.Compact();
        return range;
    }

    private static Action[] AllReads(RacedRange range, ulong after, params string[] keys) =>
    [
        .. keys.Select(range.Get), range.KeepRecord(keys[0]), range.ReadJournal(after),
        range.Scan("a", "z", ScanOrder.Ascending), range.Scan("a", "z", ScanOrder.Descending),
    ];
}
