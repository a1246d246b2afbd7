using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>
/// Writes records, and updates the store, the running hash, the lease table and the expiry index together. Only
/// hand-offs and migrations, which copy existing records, bypass this class.
/// </summary>
internal sealed class RecordWriter(StateHasher hash, LeaseAttachments leases, ExpirySchedule expiries,
    EntryContext entry)
{
    /// <param name="range">The range that contains the key.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="revision">The revision of the write.</param>
    /// <param name="sub">The record's position within the revision.</param>
    /// <param name="lease">The lease to attach the key to, or 0 for none.</param>
    /// <param name="version">The key's new version, or 0 to increment the current version.</param>
    /// <param name="deadline">The key time at which the key expires; 0 for never.</param>
    /// <param name="created">The key's create revision, or zero to derive it from the current state.</param>
    public void Put(HostedRange range, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Revision revision, uint sub,
        ulong lease, ulong version = 0, ulong deadline = 0, Revision created = default)
    {
        var leaseDeadline = leases.DeadlineToRecord(lease);
        if (leaseDeadline is not (0 or KeyTtl.Never)) leaseDeadline = entry.KeyClock.At(leaseDeadline);

        range.Store.Put(key, value, revision, sub, lease, out var before, version, deadline, entry.VersionOverflow,
            leaseDeadline, created);
        hash.Record(range.Store.Incarnation, revision, sub, key, value, lease);
        if (version != 0) hash.Change(StateChangeKind.VersionGiven, version, created.Value, 0);
        if (deadline != 0) hash.Change(StateChangeKind.KeyDeadline, deadline, 0, 0);
        if (before.Lease != lease) leases.Move(range, key, before.Lease, lease);
        if (before.Deadline != deadline) expiries.Move(range, key, before.Deadline, deadline);
    }

    /// <summary>Deletes a key. Returns false, and writes nothing, if the key does not exist.</summary>
    public bool Delete(HostedRange range, ReadOnlySpan<byte> key, Revision revision, uint sub,
        DeletionCause cause = DeletionCause.None)
    {
        var stored = entry.CauseToStore(cause);
        if (!range.Store.Delete(key, revision, sub, out var before, stored)) return false;
        RecordDeletion(range, key, revision, sub, before, stored);
        return true;
    }

    /// <summary>Deletes the keys of an interval in ascending order, and returns their number.</summary>
    public int DeleteInterval(HostedRange range, KeyBounds keys, Revision revision, uint firstSub) =>
        range.Store.DeleteInterval(keys, revision, firstSub,
            (ReadOnlySpan<byte> key, uint sub, in KeyState before) =>
                RecordDeletion(range, key, revision, sub, before, DeletionCause.None));

    private void RecordDeletion(HostedRange range, ReadOnlySpan<byte> key, Revision revision, uint sub,
        in KeyState before, DeletionCause cause)
    {
        hash.Tombstone(range.Store.Incarnation, revision, sub, key, cause);
        if (before.Lease != LeaseAttachments.None) leases.Move(range, key, before.Lease, LeaseAttachments.None);
        if (before.Deadline != 0) expiries.Move(range, key, before.Deadline, 0);
    }
}
