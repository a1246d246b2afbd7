using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index;
using static KvStore.Storage.Tests.Interleaving.Schedules;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>Tests scans while the writer changes the leaves and the branches of the tree.</summary>
public sealed class TreeRaceTests
{
    [Fact]
    public void A_leaf_is_split() => Explore(static () =>
    {
        var range = WithKeys(Leaf.Capacity);
        return new Race(() =>
        {
            range.Commit(Key(31) + "x");
            Assert.Equal(2, range.Range.Index.Tables.Tree.Leaves);
        }, Scans(range, 31, 34));
    });

    /// <summary>The first put also enlarges the arenas, and the second splits a leaf below the full root.</summary>
    [Fact]
    public void A_branch_is_split() => Explore(static () =>
    {
        const int Keys = Branch.Capacity * Leaf.Capacity, Middle = Keys / 2;
        var range = WithKeys(Keys - 1);
        return new Race(() =>
        {
            range.Commit(Key(Keys - 1), Key(Middle - 1) + "x");
            Assert.Equal(Branch.Capacity + 1, range.Range.Index.Tables.Tree.Leaves);
        }, [range.Get(Key(Keys - 1)), .. Scans(range, Middle - 1, Middle + 1)]);
    });

    [Fact]
    public void A_leaf_becomes_empty_and_is_filled_again() => Explore(static () =>
    {
        var range = WithKeys(2 * Leaf.Capacity + 1);
        range.DeleteInterval(Key(0), Key(2 * Leaf.Capacity - 2));
        range.Compact();
        return new Race(() =>
        {
            range.DeleteInterval(Key(0), Key(2 * Leaf.Capacity));
            range.Commit(Key(2 * Leaf.Capacity - 1), Key(0));
        }, Scans(range, 0, 3 * Leaf.Capacity));
    });

    [Fact]
    public void The_tree_is_rebuilt() => Explore(static () =>
    {
        var range = WithKeys(2 * Leaf.Capacity + 1);
        range.DeleteInterval(Key(1), Key(2 * Leaf.Capacity - 1));
        range.Compact();
        range.Commit("-" + Key(0));
        return new Race(() =>
        {
            range.Range.Index.Tables.Tree.Rebuild();
            range.Compact();
            range.Commit(Key(1));
        }, Scans(range, 0, 3 * Leaf.Capacity));
    });

    private static string Key(int number) => $"k{number:d4}";

    /// <summary>Keys that are put in ascending order fill their leaves completely.</summary>
    private static RacedRange WithKeys(int count)
    {
        var range = new RacedRange();
        range.Commit(Enumerable.Range(0, count).Select(Key));
        return range;
    }

    private static Action[] Scans(RacedRange range, int start, int end) =>
        [range.Scan(Key(start), Key(end), ScanOrder.Ascending), range.Scan(Key(start), Key(end), ScanOrder.Descending)];
}
