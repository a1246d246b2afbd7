using KvStore.Raft;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>
/// A range that the group owns, as its apply thread sees it: ahead of what readers see until <see cref="Publish"/>.
/// </summary>
internal sealed class HostedRange(RangeDescriptor descriptor, RangeStore store, Revision revision)
{
    private Revision _published = revision;

    public RangeDescriptor Descriptor { get; } = descriptor;
    public RangeStore Store { get; } = store;
    /// <summary>+1 for each command that changed something; never goes back.</summary>
    public Revision Revision { get; private set; } = revision;

    /// <summary>Set by <see cref="RangeTable"/> alone, which shows them to readers.</summary>
    public required RangeProperties Properties { get; set; }

    public HeldHistory Held => Properties.Held;

    public SnapshotHolds SnapshotHolds => Properties.SnapshotHolds;

    /// <inheritdoc cref="RangeProperties.SessionFloor"/>
    public ulong SessionFloor => Properties.SessionFloor;

    /// <summary>The oldest revision that a transaction can read.</summary>
    public Revision OldestRevision => Properties.RequestedCompaction > Store.CompactRevision
        ? Properties.RequestedCompaction : Store.CompactRevision;

    /// <summary>How far a hand-off of the range is; null if there is none. Set by <see cref="RangeTable"/>.</summary>
    public SourcePhase? Leaving { get; set; }

    /// <summary>Nothing in a closed range changes, because another group may already own its keys.</summary>
    public bool IsClosed => Leaving == SourcePhase.Closed;

    /// <summary>Only the migration writes to the range, and its keys are not attached to their leases yet.</summary>
    public bool IsMigrating => Properties.Migration is { IsCompleted: false };

    /// <summary>The range's keys that have a TTL.</summary>
    public ExpiryIndex Expiries { get; init; } = new([]);

    /// <summary>Its keys that are attached to leases.</summary>
    public IEnumerable<(LeaseId Lease, AttachedKey Key)> Attached()
    {
        using var snapshot = Store.Snapshot();
        foreach (var (key, lease) in snapshot.Attached())
            yield return (new LeaseId(lease), new AttachedKey(Descriptor.Keyspace, key));
    }

    /// <summary>Returns the revision at which the store has the keys as they were at the given one.</summary>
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
    /// The next revision is greater than this one, and there is no history before it. Changes nothing when the range is
    /// as far already.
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
