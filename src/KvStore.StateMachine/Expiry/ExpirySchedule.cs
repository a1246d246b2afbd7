using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Expiry;

/// <summary>
/// Keeps the expiry indexes of a group's ranges up to date, and publishes to the leader when the next key is due.
/// </summary>
internal sealed class ExpirySchedule
{
    private readonly RangeTable _ranges;
    private ulong _nextDeadline;
    private long _keysAdded;
    private bool _hasChanged = true;

    public ExpirySchedule(RangeTable ranges)
    {
        _ranges = ranges;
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

    /// <summary>Called at the end of each entry.</summary>
    public void Publish()
    {
        if (!_hasChanged) return;
        _hasChanged = false;
        Volatile.Write(ref _nextDeadline, _ranges.NextToExpire()?.Expiries.NextDeadline ?? KeyTtl.Never);
    }
}
