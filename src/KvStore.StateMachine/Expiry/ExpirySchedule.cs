using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Expiry;

/// <summary>
/// Keeps the expiry indexes of a group's ranges up to date, and publishes the next key deadline for the leader.
/// </summary>
internal sealed class ExpirySchedule
{
    private readonly RangeTable _ranges;
    private readonly PreparedTransactionTable _parts;
    private readonly IndexTable _indexes;
    private volatile bool _hasIndexedKeysDue;
    private bool _hasDeferredKeys;
    private ulong _nextDeadline;
    private long _keysAdded;
    private long _count;
    private long _setAsideCount;
    private bool _hasChanged = true;

    public ExpirySchedule(RangeTable ranges, PreparedTransactionTable parts, IndexTable indexes)
    {
        (_ranges, _parts, _indexes) = (ranges, parts, indexes);
        Publish();
    }

    /// <summary>The earliest deadline as of the last entry, or <see cref="KeyTtl.Never"/>. Thread-safe.</summary>
    public ulong NextDeadline => Volatile.Read(ref _nextDeadline);

    /// <summary>
    /// How many times a key without a TTL has received a TTL since this replica started. The count is not replicated.
    /// Thread-safe.
    /// </summary>
    public long KeysAdded => Volatile.Read(ref _keysAdded);

    /// <summary>The number of keys with a TTL as of the last entry. Thread-safe.</summary>
    public long Count => Volatile.Read(ref _count);

    /// <summary>The number of expired keys that remain because they are locked or indexed. Thread-safe.</summary>
    public long SetAsideCount => Volatile.Read(ref _setAsideCount);

    /// <summary>Whether indexed records wait for the leader to delete them. Thread-safe.</summary>
    public bool HasIndexedKeysDue => _hasIndexedKeysDue;

    /// <summary>Records that a key's deadline has changed. A deadline of 0 means that there is none.</summary>
    public void Move(HostedRange range, ReadOnlySpan<byte> key, ulong before, ulong after)
    {
        if (before != 0) range.Expiries.Remove(key, before);
        else Volatile.Write(ref _keysAdded, _keysAdded + 1);
        if (after != 0) range.Expiries.Add(key, after);
        _hasChanged = true;
    }

    /// <summary>
    /// Sets aside the range's earliest expired keys as long as they are indexed or locked. These sets are not
    /// replicated: a restarted replica sets the same keys aside, and so deletes the same keys as the other replicas.
    /// </summary>
    public void SetAsideKeys(HostedRange range, ulong now)
    {
        var (index, keyspace) = (range.Expiries, range.Descriptor.Keyspace);
        while (index.NextDeadline is not KeyTtl.Never and var deadline && deadline <= now)
        {
            if (_indexes.Covers(keyspace, index.NextKey.Span)) index.LeaveNextToLeader();
            else if (_parts.IsLocked(keyspace, index.NextKey.Span)) index.DeferNext();
            else break;
            _hasDeferredKeys = _hasChanged = true;
        }
    }

    /// <summary>Called when the group's indexes have changed.</summary>
    public void ResumeIndexedKeys()
    {
        foreach (var range in _ranges.All) range.Expiries.ResumeIndexed();
        _hasChanged = true;
    }

    /// <summary>
    /// Called after key locks were released. Returns the deferred keys that are now unlocked to the schedule.
    /// </summary>
    public void ResumeUnlockedKeys(KeyLocks released)
    {
        if (!_hasDeferredKeys) return;
        (_hasDeferredKeys, _hasChanged) = (false, true);
        foreach (var range in _ranges.All)
            _hasDeferredKeys |= range.Expiries.Resume(
                key => !released.All.Contains(key.Span) || _parts.IsLocked(range.Descriptor.Keyspace, key.Span));
    }

    /// <summary>
    /// Frees the indexes when a Raft snapshot replaces the state, before the new state builds its own indexes.
    /// </summary>
    public void Abandon()
    {
        foreach (var range in _ranges.All) range.Expiries.Clear();
    }

    /// <summary>Called when a range has been closed, reopened, added or removed.</summary>
    public void RangesChanged() => _hasChanged = true;

    /// <summary>Called at the end of each entry.</summary>
    public void Publish()
    {
        if (!_hasChanged) return;
        _hasChanged = false;
        _hasIndexedKeysDue = !_indexes.IsEmpty && _ranges.All.Any(range => range.Expiries.HasIndexedKeysDue);

        // The count of the keys that are set aside precedes the deadline, so that a reader never misses them in both.
        var (count, setAside) = _ranges.CountExpiring();
        Volatile.Write(ref _count, count);
        Volatile.Write(ref _setAsideCount, setAside);
        Volatile.Write(ref _nextDeadline, _ranges.NextToExpire()?.Expiries.NextDeadline ?? KeyTtl.Never);
    }
}
