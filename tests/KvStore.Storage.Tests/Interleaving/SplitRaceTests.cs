using KvStore.Storage.Engine;
using static KvStore.Storage.Tests.Interleaving.Schedules;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>Tests that readers of a range never mistake a key that a split has hidden for a missing key.</summary>
public sealed class SplitRaceTests
{
    [Fact]
    public void A_read_is_exact_or_reports_the_split() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit("a", "x");
        range.Compact();
        range.Commit("x");
        return new Race(() => Split(range), UnlessEnded(range.Get("x")), UnlessEnded(range.ScanSnapshot("a", "z")),
            () => Assert.False(range.Range.IsUnchanged("x"u8, since: new Revision(1), through: new Revision(2))));
    });

    [Fact]
    public void A_watch_gets_the_previous_value_or_reports_the_split() => Explore(static () =>
    {
        var range = new RacedRange();
        range.Commit("x");
        range.Commit("x");
        var cursor = range.Range.ReadWrites(after: new Revision(1));
        cursor.ReadPage(through: new Revision(2));
        return new Race(() => Split(range), UnlessEnded(() => Assert.True(cursor.TryReadPrevious(0, out _))));
    });

    /// <summary>Keeps the keys below "m", and frees the others.</summary>
    private static void Split(RacedRange range) =>
        range.Store.NarrowRange(range.Range.Incarnation, default, "m"u8.ToArray()).FreeHiddenKeys(keysMax: 8);

    private static Action UnlessEnded(Action read) => () =>
    {
        try
        {
            read();
        }
        catch (SnapshotEndedException)
        {
            // The caller repeats the read on the range's successor.
        }
    };
}
