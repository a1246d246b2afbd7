using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>
/// The one place where records are written: into the store, the running hash, the lease table and the expiry index.
/// </summary>
internal sealed class RecordWriter(EffectHash hash, LeaseAttachments leases, ExpirySchedule expiries,
    EntryContext entry)
{
    /// <param name="range">Where the key lies.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="revision">Of the write.</param>
    /// <param name="sub">Which record of the revision it is.</param>
    /// <param name="lease">The lease that the key hangs on; 0: none.</param>
    /// <param name="version">That the key has afterwards; 0: one more than before.</param>
    /// <param name="deadline">The group time at which the key expires; 0 for never.</param>
    public void Put(HostedRange range, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Revision revision, uint sub,
        ulong lease, ulong version = 0, ulong deadline = 0)
    {
        range.Store.Put(key, value, revision, sub, lease, out var before, version, deadline, entry.VersionOverflow,
            leases.DeadlineToRecord(lease));
        hash.Record(range.Store.Stay, revision, sub, key, value, lease);
        if (version != 0) hash.Change(EffectKind.VersionGiven, version, 0, 0);
        if (deadline != 0) hash.Change(EffectKind.KeyDeadline, deadline, 0, 0);
        if (before.Lease != lease) leases.Move(range, key, before.Lease, lease);
        if (before.Deadline != deadline) expiries.Move(range, key, before.Deadline, deadline);
    }

    /// <summary>False, and nothing written, when the key does not exist.</summary>
    public bool Delete(HostedRange range, ReadOnlySpan<byte> key, Revision revision, uint sub)
    {
        if (!range.Store.Delete(key, revision, sub, out var before)) return false;
        RecordDeletion(range, key, revision, sub, before);
        return true;
    }

    /// <summary>Deletes the keys of an interval in ascending order, and returns their number.</summary>
    public int DeleteInterval(HostedRange range, KeyBounds keys, Revision revision, uint firstSub) =>
        range.Store.DeleteInterval(keys, revision, firstSub,
            (ReadOnlySpan<byte> key, uint sub, in KeyState before) =>
                RecordDeletion(range, key, revision, sub, before));

    private void RecordDeletion(HostedRange range, ReadOnlySpan<byte> key, Revision revision, uint sub,
        in KeyState before)
    {
        hash.Tombstone(range.Store.Stay, revision, sub, key);
        if (before.Lease != LeaseAttachments.None) leases.Move(range, key, before.Lease, LeaseAttachments.None);
        if (before.Deadline != 0) expiries.Move(range, key, before.Deadline, 0);
    }
}
