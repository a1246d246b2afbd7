using Google.Protobuf;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// An immutable snapshot of the prepared parts of a group. A linearizable read checks the snapshot before it chooses
/// its revision, and waits for the parts that may write its keys, because their transactions may already have committed
/// in another group.
/// </summary>
internal sealed class OpenParts(OpenPart[] parts, ulong nextDeadline)
{
    /// <summary>The parts, oldest first, which is also the order of <see cref="OpenPart.Number"/>.</summary>
    public IReadOnlyList<OpenPart> All => parts;

    /// <summary>The earliest <see cref="OpenPart.Deadline"/>.</summary>
    public ulong NextDeadline { get; } = nextDeadline;

    public OpenPart? Find(long number) => parts.AsSpan().BinarySearch(new ByNumber(number)) is >= 0 and var i
        ? parts[i] : null;

    public OpenPart? Find(AttemptId id) => Array.Find(parts, part => part.Id == id);

    /// <summary>Returns the prepared part that may write the key, or null. There is at most one such part.</summary>
    public OpenPart? FindWriter(KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        var filter = KeyIntervalSet.FilterOf(key);
        foreach (var part in parts)
            if (part.Locks.Exclusive.Contains(key, filter) && part.IsWriterIn(keyspace)) return part;
        return null;
    }

    /// <summary>The parts that may write in [start, end), or null. An empty end is unbounded.</summary>
    public List<OpenPart>? FindWriters(KeyspaceId keyspace, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        List<OpenPart>? writers = null;
        foreach (var part in parts)
            if (part.MayWrite(keyspace, start, end)) (writers ??= []).Add(part);
        return writers;
    }

    /// <summary>
    /// Returns the parts that block a Prepare. A reservation that the Prepare takes over does not block it.
    /// </summary>
    public IEnumerable<OpenPart> Conflicts(KeyLocks wanted, ByteString takesOver) =>
        parts.Where(part => part.BlocksPrepare(wanted, takesOver));

    public OpenPart? FindConflict(KeyLocks wanted, ByteString takesOver) =>
        Conflicts(wanted, takesOver).FirstOrDefault();

    private readonly struct ByNumber(long number) : IComparable<OpenPart>
    {
        public int CompareTo(OpenPart? other) => number.CompareTo(other!.Number);
    }
}
