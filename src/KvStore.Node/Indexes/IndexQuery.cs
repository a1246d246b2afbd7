using KvStore.Node.SnapshotReads;
using KvStore.StateMachine.Indexes;
using KvStore.Storage.Engine;

namespace KvStore.Node.Indexes;

/// <summary>A request for one page of records, or for their number. A count ignores the order and the page.</summary>
internal sealed record IndexQuery(IndexName Index, IndexFilter Filter)
{
    public const int LimitByDefault = 100, LimitMax = 1000, PageBytesMax = 1 << 20;

    /// <summary>The index for which the query was authorized, or null to look it up by its name.</summary>
    public IndexDescriptor? ReadyIndex { get; init; }

    public ScanOrder Order { get; init; } = ScanOrder.Ascending;

    /// <summary>The maximum number of records, at least 1. A page has at most <see cref="LimitMax"/>.</summary>
    public int Limit { get; init; } = LimitByDefault;

    /// <summary>The page ends when the entries and records that were read have reached this size.</summary>
    public int BytesMax { get; init; } = PageBytesMax;

    /// <summary>The <see cref="IndexPage.Next"/> of the previous page, or empty for the first page.</summary>
    public ReadOnlyMemory<byte> Position { get; init; }

    /// <summary>The <see cref="IndexPage.Snapshot"/> of the previous page, or null to read the current state.</summary>
    public SnapshotRevisions? Snapshot { get; init; }

    /// <summary>Whether the page must have a <see cref="IndexPage.Snapshot"/> if another page follows.</summary>
    public bool KeepsSnapshot { get; init; }

    /// <summary>The buffered writes of the query's transaction, in order, or null outside a transaction.</summary>
    public IReadOnlyList<PendingWrite>? Transaction { get; init; }
}
