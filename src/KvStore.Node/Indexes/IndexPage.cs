using KvStore.Node.SnapshotReads;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Indexes;

/// <summary>The result of a query or a count.</summary>
/// <param name="Records">The records in the order of the query. It is empty for a count.</param>
/// <param name="Count">The number of records.</param>
/// <param name="Next">The position of the next page, or empty after the last page.</param>
/// <param name="Conditions">In a transaction, conditions that hold only while the result is unchanged.</param>
internal sealed record IndexPage(IReadOnlyList<KeyValue> Records, long Count, ReadOnlyMemory<byte> Next,
    IReadOnlyList<Compare> Conditions)
{
    /// <summary>Whether an entry was ignored because its record does not have the entry's values.</summary>
    public bool HasStaleEntry { get; init; }

    /// <summary>The page's snapshot if it covers the whole query, or else null.</summary>
    public SnapshotRevisions? Snapshot { get; init; }
}
