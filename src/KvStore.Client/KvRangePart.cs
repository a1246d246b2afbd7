using System.ComponentModel;

namespace KvStore.Client;

/// <summary>A part of the snapshot that <see cref="KvCluster.ReadRangeAsync"/> streams.</summary>
/// <param name="Revision">The snapshot's revision, which is the same in all parts.</param>
/// <param name="Entries">The next entries. The first part arrives immediately and has none.</param>
/// <param name="RangeKeys">In the first part, the current number of keys in the whole range.</param>
/// <param name="RangeBytes">In the first part, the total size of those keys and their values in bytes.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvRangePart(ulong Revision, IReadOnlyList<KvEntry> Entries, long RangeKeys = 0,
    long RangeBytes = 0)
{
    /// <summary>
    /// In the first part, the highest revision that the range had before a migration from etcd discarded its history,
    /// or 0. It may be greater than <see cref="Revision"/>.
    /// </summary>
    public ulong DiscardedRevision { get; init; }

    /// <summary>
    /// The token with which <see cref="KvCluster.ReadRangeUnorderedAsync"/> continues after this part. It may contain
    /// a key. It is empty in the parts of <see cref="KvCluster.ReadRangeAsync"/>.
    /// </summary>
    public KvBytes Resume { get; init; }
}
