using KvStore.Node.Measures;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node;

/// <summary>
/// The consistency level of a read (docs/internals/guarantees.md). The numbers match kvstore.v1 Consistency.
/// </summary>
public enum ReadConsistency
{
    Linearizable = 0,
    Quorum = 1,
    Follower = 2,
    Bounded = 3,
    Stale = 4,

    /// <summary>A follower read that never relies on the leader lease. Only the node itself asks for it.</summary>
    FollowerQuorum = 100,
}

public readonly record struct GetQuery(RangeRoute Route, ReadOnlyMemory<byte> Key, ReadConsistency Consistency,
    TimeSpan MaxStaleness, Revision? At)
{
    internal CallTrace? Trace { get; init; }
}

public readonly record struct GetAnswer(KeyValue? Value, Revision Revision);

/// <summary>
/// A request for one page of a scan within one range. An empty End means the end of the range. For later pages,
/// <see cref="At"/> is the snapshot revision of the previous page.
/// </summary>
public readonly record struct ScanQuery(RangeRoute Route, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End,
    int Limit, int BytesMax, ScanContent Content, ScanOrder Order, ScanResultKind Kind,
    ReadConsistency Consistency, TimeSpan MaxStaleness, Revision? At)
{
    public KeySelection Selection { get; init; }

    /// <summary>The last key of the previous page of a scan that is not in key order, and otherwise empty.</summary>
    public ReadOnlyMemory<byte> After { get; init; }

    /// <summary>The interval for <see cref="ScanAnswer.TotalCount"/>, or null if no count is wanted.</summary>
    public (ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)? Counted { get; init; }

    /// <summary>Slows the scan down once its snapshot has been chosen, or is null.</summary>
    internal IReadPacer? Pacer { get; init; }

    internal CallTrace? Trace { get; init; }
}

public enum ScanResultKind { Records, Count }

/// <summary>
/// One page of scan results. <see cref="More"/> is true if the limit was reached before the end. The scan then
/// continues after the last key, or before it in descending order.
/// </summary>
public sealed record ScanAnswer(IReadOnlyList<KeyValue> Values, long Count, bool More, Revision Revision)
{
    public long TotalCount { get; init; }

    /// <summary>
    /// The range's newest revision. In a historical scan, it is later than the revision that was read.
    /// </summary>
    public Revision Newest { get; init; }
}
