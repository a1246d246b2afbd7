using Google.Protobuf;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// An immutable snapshot of the prepared parts of a group. A linearizable read checks the snapshot before it chooses
/// its revision, and waits for the parts that may write its keys, because their transactions may already have committed
/// in another group.
/// </summary>
internal sealed class PreparedTransactionSet(PreparedTransaction[] parts, ulong nextDeadline)
{
    /// <summary>The parts, oldest first, which is also the order of <see cref="PreparedTransaction.Number"/>.</summary>
    public IReadOnlyList<PreparedTransaction> All => parts;

    /// <summary>The earliest <see cref="PreparedTransaction.Deadline"/>.</summary>
    public ulong NextDeadline { get; } = nextDeadline;

    public PreparedTransaction? Find(long number) => parts.AsSpan().BinarySearch(new ByNumber(number)) is >= 0 and var i
        ? parts[i] : null;

    public PreparedTransaction? Find(AttemptId id) => Array.Find(parts, part => part.Id == id);

    /// <summary>Returns the prepared part that may write the key, or null. There is at most one such part.</summary>
    public PreparedTransaction? FindWriter(KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        var filter = KeyIntervalSet.FilterOf(key);
        foreach (var part in parts)
            if (part.Locks.Exclusive.Contains(key, filter) && part.IsWriterIn(keyspace)) return part;
        return null;
    }

    /// <summary>The parts that may write in [start, end), or null. An empty end is unbounded.</summary>
    public List<PreparedTransaction>? FindWriters(KeyspaceId keyspace, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        List<PreparedTransaction>? writers = null;
        foreach (var part in parts)
            if (part.MayWrite(keyspace, start, end)) (writers ??= []).Add(part);
        return writers;
    }

    /// <summary>
    /// Returns the prepared transactions whose key locks conflict with the wanted locks. A key reservation is ignored
    /// if the caller presents its token to take it over.
    /// </summary>
    public IEnumerable<PreparedTransaction> Conflicts(KeyLocks wanted, ByteString takesOver) =>
        parts.Where(part => part.BlocksPrepare(wanted, takesOver));

    public PreparedTransaction? FindConflict(KeyLocks wanted, ByteString takesOver) =>
        Conflicts(wanted, takesOver).FirstOrDefault();

    private readonly struct ByNumber(long number) : IComparable<PreparedTransaction>
    {
        public int CompareTo(PreparedTransaction? other) => number.CompareTo(other!.Number);
    }
}
