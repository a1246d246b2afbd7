using KvStore.Raft;

namespace KvStore.StateMachine.Expiry;

/// <summary>
/// The keys of one range that have a TTL, ordered by deadline and then by key. The index is derived from the records
/// and is rebuilt when a replica starts. Only the apply thread uses it.
/// </summary>
internal sealed class ExpiryIndex
{
    private readonly SortedSet<Item> _items;
    /// <summary>Holds the key of a lookup, so that a removal allocates nothing.</summary>
    private byte[] _lookupKey = [];

    public ExpiryIndex(IEnumerable<(byte[] Key, ulong Deadline)> keys)
    {
        _items = new SortedSet<Item>(keys.Select(key => new Item(key.Deadline, key.Key)), new ByDeadline());
    }

    public int Count => _items.Count;

    /// <summary>The earliest deadline, or <see cref="KeyTtl.Never"/> if the index is empty.</summary>
    public ulong NextDeadline => _items.Count == 0 ? KeyTtl.Never : _items.Min.Deadline;

    /// <summary>The key with the earliest deadline. The index must not be empty.</summary>
    public ReadOnlyMemory<byte> NextKey => _items.Min.Key;

    public void Add(ReadOnlySpan<byte> key, ulong deadline) =>
        Invariant.That(_items.Add(new Item(deadline, key.ToArray())), "a key has one deadline");

    public void Remove(ReadOnlySpan<byte> key, ulong deadline)
    {
        if (_lookupKey.Length < key.Length) _lookupKey = new byte[2 * key.Length];
        key.CopyTo(_lookupKey);
        Invariant.That(_items.Remove(new Item(deadline, _lookupKey.AsMemory(0, key.Length))),
            "every key with a deadline is in the expiry index");
    }

    private readonly record struct Item(ulong Deadline, ReadOnlyMemory<byte> Key);

    private sealed class ByDeadline : IComparer<Item>
    {
        public int Compare(Item x, Item y) =>
            x.Deadline != y.Deadline ? x.Deadline.CompareTo(y.Deadline) : x.Key.Span.SequenceCompareTo(y.Key.Span);
    }
}
