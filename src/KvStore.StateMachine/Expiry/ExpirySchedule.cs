using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Expiry;

/// <summary>
/// Keeps the expiry indexes of a group's ranges up to date, and publishes to the leader when the next key is due.
/// </summary>
internal sealed class ExpirySchedule
{
    private readonly RangeTable _ranges;
    private readonly PartTable _parts;
    private bool _hasDeferredKeys;
    private ulong _nextDeadline;
    private long _keysAdded;
    private bool _hasChanged = true;

    public ExpirySchedule(RangeTable ranges, PartTable parts)
    {
        (_ranges, _parts) = (ranges, parts);
        Publish();
    }

    /// <summary>The earliest deadline as of the last entry, or <see cref="KeyTtl.Never"/>. Thread-safe.</summary>
    public ulong NextDeadline => Volatile.Read(ref _nextDeadline);

    /// <summary>
    /// How often a key without a TTL was given one since this replica started. Not replicated state. Thread-safe.
    /// </summary>
    public long KeysAdded => Volatile.Read(ref _keysAdded);

    /// <summary>Records that a key's deadline has changed. A deadline of 0 means that there is none.</summary>
    public void Move(HostedRange range, ReadOnlySpan<byte> key, ulong before, ulong after)
    {
        if (before != 0) range.Expiries.Remove(key, before);
        else Volatile.Write(ref _keysAdded, _keysAdded + 1);
        if (after != 0) range.Expiries.Add(key, after);
        _hasChanged = true;
    }

    /// <summary>
    /// Sets aside the locked keys at the head of the range's due keys. Which keys are set aside is not replicated: a
    /// replica that has restarted finds them locked again, and so deletes the same keys as the others.
    /// </summary>
    public void DeferLockedKeys(HostedRange range, ulong now)
    {
        var index = range.Expiries;
        while (index.NextDeadline is not KeyTtl.Never and var deadline && deadline <= now
            && _parts.IsLocked(range.Descriptor.Keyspace, index.NextKey.Span))
        {
            index.DeferNext();
            _hasDeferredKeys = _hasChanged = true;
        }
    }

    /// <summary>Key locks have been released, so deferred keys may be due again.</summary>
    public void ResumeUnlockedKeys()
    {
        if (!_hasDeferredKeys) return;
        (_hasDeferredKeys, _hasChanged) = (false, true);
        foreach (var range in _ranges.All)
            _hasDeferredKeys |= range.Expiries.Resume(key => _parts.IsLocked(range.Descriptor.Keyspace, key.Span));
    }

    /// <summary>Frees the indexes of a state that a snapshot replaces, before the new state builds its own.</summary>
    public void Abandon()
    {
        foreach (var range in _ranges.All) range.Expiries.Clear();
    }

    /// <summary>A range has been closed, reopened, added or removed.</summary>
    public void RangesChanged() => _hasChanged = true;

    /// <summary>Called at the end of each entry.</summary>
    public void Publish()
    {
        if (!_hasChanged) return;
        _hasChanged = false;
        Volatile.Write(ref _nextDeadline, _ranges.NextToExpire()?.Expiries.NextDeadline ?? KeyTtl.Never);
    }
}
