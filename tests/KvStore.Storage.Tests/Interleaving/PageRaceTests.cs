using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index.Paging;
using static KvStore.Storage.Tests.Interleaving.Schedules;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>Tests readers while keys move between memory and index pages, and while pages are evicted.</summary>
public sealed class PageRaceTests
{
    [Fact]
    public void The_first_keys_move_to_pages() => Explore(static () =>
    {
        var range = new RacedRange(TinyIndexBudget.Create());
        range.Commit(Keys("abc"));
        range.Compact();
        return new Race(() =>
        {
            range.FinishBacklog();
            Assert.Equal(0, range.Range.Index.Tables.Entries.Count);
        }, Reads(range, 'b', "b", "c"));
    });

    [Fact]
    public void Writes_load_the_last_keys_of_a_partition() => Explore(static () =>
    {
        var range = Paged("abc");
        range.Commit(Key('a'));
        return new Race(() =>
        {
            range.Commit(Key('b'));
            range.DeleteInterval("c", "d");
        }, Reads(range, 'c', "b", "d"));
    });

    [Fact]
    public void Loading_a_key_does_not_change_the_number_of_keys() => Explore(static () =>
    {
        var range = Paged("abc");
        return new Race(() => range.Commit(Key('b')), range.CountKeys());
    });

    [Fact]
    public void A_merge_replaces_the_pages_of_a_partition() => Explore(static () =>
    {
        var range = Paged("abc");
        range.Commit(Key('a'), "-" + Key('b'), Key('c'));
        range.Compact();
        return new Race(() =>
        {
            range.FinishBacklog();
            Assert.Equal(0, range.Range.Index.Tables.Entries.Count);
        }, Reads(range, 'c', "b", "d"));
    });

    [Fact]
    public void A_partition_is_split() => Explore(static () =>
    {
        var range = Paged("aceg");
        range.Commit(Keys("bdf"));
        range.Compact();
        Assert.Single(range.Range.Index.Paged!.Partitions);
        return new Race(() =>
        {
            range.FinishBacklog();
            Assert.True(range.Range.Index.Paged.Partitions.Length > 1);
        }, Reads(range, 'd', "c", "e"));
    });

    [Fact]
    public void The_empty_index_in_memory_is_replaced() => Explore(static () =>
    {
        // The slots of a long history leave the tables oversized.
        var range = new RacedRange(TinyIndexBudget.Create());
        range.Commit(Enumerable.Repeat(Key('a'), 100));
        range.Compact();
        while (range.Range.Index.Tables.Entries.Count > 0) range.Store.CompactionBacklog.FreeStep();
        var resident = range.Range.Index.Resident;
        return new Race(() =>
        {
            range.FinishBacklog();
            Assert.NotSame(resident, range.Range.Index.Resident);
            range.Commit(Key('a'));
        }, [.. Reads(range, 'a', "a", "b"), range.ReadJournal(after: 1)]);
    });

    /// <summary>The cache has one frame, which the miss of another reader takes and overwrites.</summary>
    [Fact]
    public void A_pinned_page_is_not_evicted() => ExploreWithOneReader(static () =>
    {
        var (cache, pages) = (new PageCache(), new RunLocation(0, Pages: 1, 1, 0, 0));
        var run = new Run(null!, pages, []);
        var frame = cache.Take(pageBytes: 1);
        frame.Bytes[0] = 1;
        cache.Install(run, 0, frame);
        frame.Unpin();
        return new Race(() =>
        {
            var taken = cache.Take(pageBytes: 1);
            taken.Bytes[0] = 2;
            cache.Install(new Run(null!, pages, []), 0, taken);
            taken.Unpin();
        }, () =>
        {
            if (PageCache.TryPin(run, 0) is not { } pinned) return;
            Probes.BeforeLoad();
            Assert.Equal(1, pinned.Bytes[0]);
            pinned.Unpin();
        });
    });

    /// <summary>Three keys of this length fill a page.</summary>
    private static string Key(char letter) => new(letter, 28);

    private static IEnumerable<string> Keys(string letters) => letters.Select(Key);

    private static RacedRange Paged(string letters)
    {
        var range = new RacedRange(TinyIndexBudget.Create());
        range.Commit(Keys(letters));
        range.Compact();
        range.FinishBacklog();
        Assert.Equal(0, range.Range.Index.Tables.Entries.Count);
        return range;
    }

    private static Action[] Reads(RacedRange range, char key, string start, string end) =>
    [
        range.Get(Key(key)), range.KeepRecord(Key(key)), range.Scan(start, end, ScanOrder.Ascending),
        range.Scan(start, end, ScanOrder.Descending),
    ];
}
