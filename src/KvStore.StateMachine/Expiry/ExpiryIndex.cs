using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Expiry;

/// <summary>
/// The keys of one range that have a TTL, ordered by deadline and then by key. The index is derived from the records
/// and is rebuilt when a replica starts. Only the apply thread uses it.
/// </summary>
internal sealed class ExpiryIndex
{
    private readonly SortedSet<Item> _items = new(new ByDeadline());
    /// <summary>
    /// Expired keys that are locked. They are set aside so that the leader does not propose their expiry in a loop.
    /// </summary>
    private readonly SortedSet<Item> _deferred = new(new ByDeadline());
    /// <summary>Expired keys that are records of an index. They are set aside for the leader to delete.</summary>
    private readonly SortedSet<Item> _indexed = new(new ByKey());

    /// <summary>Holds the key of a lookup, so that a removal allocates nothing.</summary>
    private byte[] _lookupKey = [];

    public ExpiryIndex(IEnumerable<(byte[] Key, ulong Deadline)> keys)
    {
        // Add the items one by one, because the set's constructor would first copy them all into an array.
        foreach (var (key, deadline) in keys) _items.Add(new Item(deadline, key));
    }

    public int Count => _items.Count + _deferred.Count + _indexed.Count;

    /// <summary>The number of expired keys that were set aside because they are locked or indexed.</summary>
    public int SetAsideCount => _deferred.Count + _indexed.Count;

    public bool HasIndexedKeysDue => _indexed.Count > 0;

    /// <summary>
    /// The earliest key deadline, ignoring expired keys that were set aside because they are locked or indexed.
    /// <see cref="KeyTtl.Never"/> if there is none.
    /// </summary>
    public ulong NextDeadline => _items.Count == 0 ? KeyTtl.Never : _items.Min.Deadline;

    /// <summary>The key with the earliest deadline. The index must not be empty.</summary>
    public ReadOnlyMemory<byte> NextKey => _items.Min.Key;

    /// <summary>Returns the expired keys in an interval that are left to the leader, in key order.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> IndexedKeysDue(KeyBounds keys) =>
        _indexed.Count == 0 || keys.Start.Span.SequenceCompareTo(_indexed.Max.Key.Span) > 0 ? []
            : _indexed.GetViewBetween(new Item(0, keys.Start), _indexed.Max).Select(item => item.Key)
                .TakeWhile(key => keys.Contains(key.Span));

    public void Add(ReadOnlySpan<byte> key, ulong deadline) =>
        Invariant.That(_items.Add(new Item(deadline, key.ToArray())), "a key has one deadline");

    public void Remove(ReadOnlySpan<byte> key, ulong deadline)
    {
        if (_lookupKey.Length < key.Length) _lookupKey = new byte[2 * key.Length];
        key.CopyTo(_lookupKey);
        var item = new Item(deadline, _lookupKey.AsMemory(0, key.Length));
        Invariant.That(_items.Remove(item) || _deferred.Remove(item) || _indexed.Remove(item),
            "every key with a deadline is in the expiry index");
    }

    public void Clear()
    {
        _items.Clear();
        _deferred.Clear();
        _indexed.Clear();
    }

    /// <summary>Removes the keys outside the part of the range that stays in this group after a split.</summary>
    public void KeepOnly(RangeDescriptor kept)
    {
        _items.RemoveWhere(item => !kept.Contains(item.Key.Span));
        _deferred.RemoveWhere(item => !kept.Contains(item.Key.Span));
        _indexed.RemoveWhere(item => !kept.Contains(item.Key.Span));
    }

    /// <summary>Sets <see cref="NextKey"/> aside until <see cref="Resume"/> finds it unlocked.</summary>
    public void DeferNext() => MoveNextTo(_deferred);

    /// <summary>Adds <see cref="NextKey"/> to <see cref="IndexedKeysDue"/>.</summary>
    public void LeaveNextToLeader() => MoveNextTo(_indexed);

    /// <summary>Returns <see cref="IndexedKeysDue"/> to the schedule, because they may no longer be indexed.</summary>
    public void ResumeIndexed()
    {
        _items.UnionWith(_indexed);
        _indexed.Clear();
    }

    /// <returns>Whether keys are still deferred.</returns>
    public bool Resume(Func<ReadOnlyMemory<byte>, bool> isLocked)
    {
        foreach (var item in _deferred.Where(item => !isLocked(item.Key)).ToList())
        {
            _deferred.Remove(item);
            _items.Add(item);
        }
        return _deferred.Count > 0;
    }

    private void MoveNextTo(SortedSet<Item> aside)
    {
        var item = _items.Min;
        _items.Remove(item);
        aside.Add(item);
    }

    private readonly record struct Item(ulong Deadline, ReadOnlyMemory<byte> Key);

    private sealed class ByKey : IComparer<Item>
    {
        public int Compare(Item x, Item y) => x.Key.Span.SequenceCompareTo(y.Key.Span);
    }

    private sealed class ByDeadline : IComparer<Item>
    {
        public int Compare(Item x, Item y) =>
            x.Deadline != y.Deadline ? x.Deadline.CompareTo(y.Deadline) : x.Key.Span.SequenceCompareTo(y.Key.Span);
    }
}
