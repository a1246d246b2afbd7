using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Measures;

/// <summary>A key that a call had to wait for, and the holder of its lock.</summary>
/// <param name="Kind">The kind of the lock's holder (a transaction, reservation or snapshot). Null if the call instead
/// waited for a turn, which is the leader's permission to update a contended key next.</param>
internal sealed record LockConflict(KeyspaceId Keyspace, ReadOnlyMemory<byte> Key, PartKind? Kind, AttemptId Holder)
{
    /// <summary>
    /// If the call waited for a contended key, the caller that had the leader's permission to update the key next. To
    /// find the caller that holds a key lock, use <see cref="LockOwners"/> instead.
    /// </summary>
    public CallOrigin? Owner { get; init; }

    /// <summary>
    /// Returns the conflict for the lowest key on which a prepared transaction's locks block the wanted locks.
    /// </summary>
    public static LockConflict Of(PreparedTransaction part, KeyLocks wanted) => Of(part,
        FirstCommon(wanted.Exclusive.Intervals, part.Locks.All.Intervals)
        ?? FirstCommon(wanted.All.Intervals, part.Locks.Exclusive.Intervals) ?? part.Locks.FirstKey);

    /// <summary>
    /// Returns the conflict for the lowest key in the interval that a prepared transaction has locked for writing.
    /// </summary>
    public static LockConflict Of(PreparedTransaction part, KeyBounds read) =>
        Of(part, FirstCommon([read], part.Locks.Exclusive.Intervals) ?? part.Locks.FirstKey);

    public static LockConflict Of(PreparedTransaction part, ReadOnlyMemory<byte> key) =>
        new(part.Locks.Keyspace, key, part.Kind, part.Id);

    private static ReadOnlyMemory<byte>? FirstCommon(IReadOnlyList<KeyBounds> first, IReadOnlyList<KeyBounds> second)
    {
        for (var (i, j) = (0, 0); i < first.Count && j < second.Count;)
        {
            if (first[i].Overlaps(second[j])) return first[i].Within(second[j]).Start;
            if (KeyBounds.IsBefore(second[j].Start.Span, first[i].End.Span)) j++;
            else i++;
        }
        return null;
    }
}
