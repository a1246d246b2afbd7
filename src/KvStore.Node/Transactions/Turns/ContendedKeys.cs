using KvStore.StateMachine;

namespace KvStore.Node.Transactions.Turns;

/// <summary>
/// The set of contended keys. A get of such a key advises the caller to queue for a turn, which is the leader's
/// permission to update the key next. Every get checks the set, so a lookup takes no lock and allocates nothing. Keys
/// that hash to the same slot evict each other, and a reader of the evicted key then gets no advice and may have a
/// conflict. Any thread may read the set, but only the <c>GroupCalls</c> worker writes it.
/// </summary>
internal sealed class ContendedKeys
{
    private const int SlotCount = 1024;

    private readonly HotKeyWaitQueue?[] _slots = new HotKeyWaitQueue?[SlotCount];
    private int _count;

    public bool Contains(KeyspaceId keyspace, ReadOnlySpan<byte> key) => Volatile.Read(ref _count) > 0
        && Volatile.Read(ref SlotOf(key)) is { } queue && queue.Keyspace == keyspace
        && key.SequenceEqual(queue.Key.Span);

    public void Add(HotKeyWaitQueue queue)
    {
        if (Interlocked.Exchange(ref SlotOf(queue.Key.Span), queue) is null) Interlocked.Increment(ref _count);
    }

    public void Remove(HotKeyWaitQueue queue)
    {
        if (Interlocked.CompareExchange(ref SlotOf(queue.Key.Span), null, queue) == queue)
            Interlocked.Decrement(ref _count);
    }

    private ref HotKeyWaitQueue? SlotOf(ReadOnlySpan<byte> key)
    {
        var hash = default(HashCode);
        hash.AddBytes(key);
        return ref _slots[hash.ToHashCode() & (SlotCount - 1)];
    }
}
