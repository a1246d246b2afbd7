using KvStore.StateMachine;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Backups;

/// <summary>How a continuous backup stands with one range.</summary>
/// <param name="Name">The backup's.</param>
/// <param name="Range">The range.</param>
/// <param name="SavedSecond">The newest moment that it has saved, in Unix time.</param>
/// <param name="HeldBytes">History that waits to be saved.</param>
/// <param name="IsLost">History went that was not saved.</param>
internal sealed record HoldStatus(string Name, RangeId Range, ulong SavedSecond, long HeldBytes, bool IsLost)
{
    public static IEnumerable<HoldStatus> Of(OwnedRange owned) => owned.Held.Holds.Select(hold =>
        new HoldStatus(hold.Name, owned.Descriptor.Id, hold.SavedSecond,
            hold.IsLost ? 0 : BytesAfter(owned.Store, hold.Saved), hold.IsLost));

    /// <summary>
    /// The share of the history that lies after a revision, as if all revisions were of one size. It is exact when it
    /// matters: once compaction has come up to that revision.
    /// </summary>
    public static long BytesAfter(RangeReader store, Revision saved)
    {
        var (compacted, newest) = (store.CompactRevision.Value, store.Revision.Value);
        var from = Math.Max(saved.Value, compacted);
        return newest <= from ? 0 : (long)((double)store.HistoryBytes * (newest - from) / (newest - compacted));
    }
}
