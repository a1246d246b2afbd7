using KvStore.Raft;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>
/// The apply thread's view of a range that the group owns. Readers do not see its new writes until
/// <see cref="Publish"/> is called.
/// </summary>
internal sealed class HostedRange(RangeDescriptor descriptor, RangeStore store, Revision revision)
{
    private Revision _published = revision;

    public RangeDescriptor Descriptor { get; } = descriptor;
    public RangeStore Store { get; } = store;
    /// <summary>
    /// The newest revision. It grows by one for each command that changes the range, and never decreases.
    /// </summary>
    public Revision Revision { get; private set; } = revision;

    /// <summary>
    /// The range's replicated properties. Only <see cref="RangeTable"/> sets them, because it also publishes them to
    /// readers.
    /// </summary>
    public required RangeProperties Properties { get; set; }

    public RetainedHistory Held => Properties.Held;

    public SnapshotHolds SnapshotHolds => Properties.SnapshotHolds;

    /// <inheritdoc cref="RangeProperties.SessionFloor"/>
    public ulong SessionFloor => Properties.SessionFloor;

    /// <summary>The oldest revision that a transaction can read.</summary>
    public Revision OldestRevision => Properties.RequestedCompaction > Store.CompactRevision
        ? Properties.RequestedCompaction : Store.CompactRevision;

    /// <summary>
    /// The phase of the split, move or merge of this range, or null if none is in progress. Set by
    /// <see cref="RangeTable"/>.
    /// </summary>
    public SourcePhase? Leaving { get; set; }

    /// <summary>
    /// Whether a split, move or merge has closed the range to writes. A closed range must not change, because another
    /// group may already own its keys.
    /// </summary>
    public bool IsClosed => Leaving == SourcePhase.Closed;

    /// <summary>
    /// Whether a migration from etcd is filling the range. Only the migration writes to it, and its keys are not
    /// attached to their leases yet.
    /// </summary>
    public bool IsMigrating => Properties.Migration is { IsCompleted: false };

    /// <summary>The range's keys that have a TTL.</summary>
    public ExpiryIndex Expiries { get; init; } = new([]);

    /// <summary>Returns the range's keys that are attached to leases.</summary>
    public IEnumerable<(LeaseId Lease, AttachedKey Key)> Attached()
    {
        using var snapshot = Store.Snapshot();
        foreach (var (key, lease) in snapshot.Attached())
            yield return (new LeaseId(lease), new AttachedKey(Descriptor.Keyspace, key));
    }

    /// <summary>
    /// Maps a requested revision to the stored revision that has the same state for these keys. The two differ if a
    /// merge has skipped revisions.
    /// </summary>
    public Revision StoredRevision(KeyBounds keys, Revision at) =>
        Properties.Skipped.Forward(keys.Within(Descriptor.Keys), at);

    /// <inheritdoc cref="StoredRevision(KeyBounds, Revision)"/>
    public Revision StoredRevision(ReadOnlySpan<byte> key, Revision at) => Properties.Skipped.Forward(key, at);

    public void Advance(Revision next)
    {
        Invariant.That(next == Revision.Next);
        Revision = next;
    }

    /// <summary>
    /// Raises the range's revision to the given one and compacts all earlier history. Changes nothing if the range has
    /// already reached that revision.
    /// </summary>
    public void StartAbove(Revision revision)
    {
        if (revision <= Revision) return;
        Revision = revision;
        Publish();
        Store.Compact(revision);
    }

    /// <summary>Publishes a later revision. Unlike <see cref="StartAbove"/>, this keeps the history.</summary>
    public void RaiseTo(Revision revision)
    {
        if (revision > Revision) Revision = revision;
        Publish();
    }

    public void Publish()
    {
        if (_published == Revision) return;
        Store.Publish(Revision);
        _published = Revision;
    }
}
