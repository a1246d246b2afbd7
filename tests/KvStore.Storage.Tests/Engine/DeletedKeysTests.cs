using System.Buffers.Binary;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index;
using KvStore.Tests;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Scans skip deleted keys, and still return exactly the keys that exist at their revision.</summary>
public sealed class DeletedKeysTests
{
    private readonly KeyIndex _index = new(new IndexTables());

    public static TheoryData<int> Seeds() => [.. Enumerable.Range(1, TestSize.Of(2, 8))];

    [Theory, InlineData(ScanOrder.Ascending), InlineData(ScanOrder.Descending)]
    public void A_scan_reads_a_few_pages_however_many_keys_were_deleted(ScanOrder order)
    {
        const int Keys = 300_000;
        for (var key = 0; key < Keys; key++) Write(key, revision: 1, isDelete: false);
        for (var key = 0; key < Keys; key++)
            if (key != Keys / 2) Write(key, revision: 2, isDelete: true);
        Write(7, revision: 3, isDelete: false);
        Write(7, revision: 4, isDelete: true);

        var (keys, pages) = Scan(0, Keys, at: 4, order);
        Assert.Equal([Keys / 2], keys);
        Assert.InRange(pages, 1, 3);
        (keys, pages) = Scan(0, Keys, at: 3, order);
        Assert.Equal([7, Keys / 2], keys.Order());
        Assert.InRange(pages, 1, 4);
        Assert.Equal(Keys, Scan(0, Keys, at: 1, order).Keys.Count);
    }

    /// <summary>
    /// The test writes and deletes keys in whole intervals, so that the leaves and branches of the index tree are
    /// split, emptied and refilled. It also runs compactions, which rebuild the tree.
    /// </summary>
    [Theory, MemberData(nameof(Seeds))]
    public void Scans_agree_with_a_model_at_every_retained_revision(int seed)
    {
        const int Keys = 12_000;
        var random = new Random(seed);
        List<bool[]> states = [new bool[Keys]];
        var compacted = 0;
        for (var revision = 1; revision <= 120; revision++)
        {
            var exists = (bool[])states[^1].Clone();
            var length = random.Next(3) switch { 0 => 3, 1 => 300, _ => Keys };
            var (first, step) = (random.Next(-length / 2, Keys), random.Next(4) == 0 ? random.Next(2, 200) : 1);
            var isDelete = random.Next(5) < 3;
            var keys = Enumerable.Range(0, length / step + 1).Select(i => first + i * step)
                .Where(key => key is >= 0 and < Keys && (exists[key] || !isDelete)).ToArray();
            if (random.Next(2) == 0) random.Shuffle(keys);
            foreach (var key in keys)
            {
                Write(key, revision, isDelete);
                exists[key] = !isDelete;
            }
            states.Add(exists);
            if (random.Next(8) == 0)
                _index.Drop(new Revision((ulong)(compacted = random.Next(compacted, revision + 1))));
            foreach (var at in (int[])[revision, random.Next(compacted, revision + 1)])
            {
                var start = random.Next(2) == 0 ? 0 : random.Next(Keys);
                var end = random.Next(2) == 0 ? Keys : random.Next(start, Keys) + 1;
                AssertScans(Enumerable.Range(start, end - start).Where(key => states[at][key]), start, end, at);
            }
        }
    }

    /// <summary>
    /// Exactly two keys exist at each revision. The writer keeps replacing both with higher keys, so that readers must
    /// skip the deleted keys in between.
    /// </summary>
    [Fact]
    public async Task Readers_beside_the_writer_miss_no_key()
    {
        const int Revisions = 60_000, Gap = 5000, Keys = 2 * (Revisions + Gap + 1);
        var (published, compacted) = (0, 0);
        var readers = Enumerable.Range(0, 2).Select(_ => Task.Factory.StartNew(() =>
        {
            for (int at; (at = Volatile.Read(ref published)) < Revisions;)
            {
                var ascending = Scan(0, Keys, at, ScanOrder.Ascending).Keys;
                var descending = Scan(0, Keys, at, ScanOrder.Descending).Keys;
                if (at == 0 || at < Volatile.Read(ref compacted)) continue;
                Assert.Equal([2 * at, 2 * (at + Gap) + 1], ascending);
                Assert.Equal([2 * (at + Gap) + 1, 2 * at], descending);
            }
        }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)).ToList();
        for (var revision = 1; revision <= Revisions; revision++)
        {
            foreach (var key in (int[])[2 * revision, 2 * (revision + Gap) + 1])
            {
                Write(key, revision, isDelete: false);
                if (revision > 1) Write(key - 2, revision, isDelete: true);
            }
            Volatile.Write(ref published, revision);
            if (revision % 20_000 != 0) continue;
            Volatile.Write(ref compacted, revision - 500);
            _index.Drop(new Revision((ulong)compacted));
        }
        await Task.WhenAll(readers);
    }

    [Fact]
    public void A_scan_does_not_skip_the_half_of_a_split_branch_that_its_parent_does_not_list_yet()
    {
        var left = new Branch(BranchContent.Of([new Leaf([]), new Leaf([1]) { Live = 1 }], high: [2]));
        var right = new Branch(BranchContent.Of([new Leaf([2])], high: null));
        var root = new Branch(BranchContent.Of([left, right], high: null));
        left.Content = left.Content.Slice(0, 1);

        Assert.Equal([1], EmptySubtrees.SkipAscending(root, [0], revision: 1));
        Assert.Equal([2], EmptySubtrees.SkipDescending(root, [3], revision: 1));
    }

    [Fact]
    public void The_journal_is_read_from_any_revision_of_a_long_history()
    {
        const int Revisions = 50_000;
        for (var revision = 1; revision <= Revisions; revision++) Write(revision % 100, revision, isDelete: false);
        var page = new IndexPage();
        foreach (var after in (ulong[])[0, 16_383, 16_384, 16_385, 32_768, 32_769, Revisions - 1])
        {
            var place = _index.JournalStart;
            _index.ReadJournal(ref place, new Revision(after), new Revision(Revisions), page);
            Assert.Equal(after + 1, page[0].Modified);
        }
    }

    private void AssertScans(IEnumerable<int> expected, int start, int end, int at)
    {
        Assert.Equal(expected.ToArray(), Scan(start, end, at, ScanOrder.Ascending).Keys.ToArray());
        Assert.Equal(expected.Reverse().ToArray(), Scan(start, end, at, ScanOrder.Descending).Keys.ToArray());
    }

    private (List<int> Keys, int Pages) Scan(int start, int end, int at, ScanOrder order)
    {
        var (keys, pages, page, revision) = (new List<int>(), 0, new IndexPage(), new Revision((ulong)at));
        for (var next = KeyOf(order == ScanOrder.Ascending ? start : end); next is not null; pages++)
        {
            next = order == ScanOrder.Ascending
                ? _index.ReadAscending(next, KeyOf(end), revision, page)
                : _index.ReadDescending(KeyOf(start), next, revision, page);
            for (var i = 0; i < page.Count; i++) keys.Add(BinaryPrimitives.ReadInt32BigEndian(page.Key(i)));
        }
        return (keys, pages);
    }

    private void Write(int number, int revision, bool isDelete)
    {
        var key = KeyOf(number);
        _index.Add(key, ResidentKeys.PlaceOf(_index, key),
            new VersionSlot { Modified = (ulong)revision, LengthAndFlag = isDelete ? 0x8000_0000 : 0 });
    }

    private static byte[] KeyOf(int number)
    {
        var key = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        return key;
    }
}
