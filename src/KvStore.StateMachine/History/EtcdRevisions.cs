using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.History;

/// <summary>
/// Keeps the newest revision of an etcd keyspace above its compaction revision. etcd clients reject revision 0, and
/// they watch from the revision of a response. A range that is new, was restored, or was fully compacted by an earlier
/// release therefore gets one revision without a write.
/// </summary>
internal sealed class EtcdRevisions(RangeTable ranges, StateHasher hash, EntryContext entry)
{
    private bool IsEnabled => ClusterFeature.Etcd.IsEnabledAt(entry.ClusterVersion);

    /// <summary>Returns the initial revision of a range that the current entry creates.</summary>
    public Revision FirstOf(RangeDescriptor range) => range.IsEtcd && IsEnabled ? Revision.Zero.Next : Revision.Zero;

    /// <summary>
    /// Whether the revision may be raised without a write. The continuous backup of an earlier release would mistake
    /// such a revision for a gap in its log, so the revision is not raised until that backup has been upgraded or
    /// removed.
    /// </summary>
    public static bool MaySkipRevision(RetainedHistory held) =>
        held.Holds.All(hold => hold.FollowsMoves || hold.IsLost);

    public void RaiseAboveCompaction()
    {
        if (!IsEnabled) return;
        foreach (var range in ranges.Etcd)
        {
            if (range.Revision > range.Store.CompactRevision || !MaySkipRevision(range.Held)) continue;
            range.RaiseTo(range.Revision.Next);
            hash.Change(StateChangeKind.RevisionRaised, range.Store.Incarnation.Value, range.Revision.Value, 0);
        }
    }
}
