using KvStore.Etcd.V3;

namespace KvStore.Etcd.Snapshots;

/// <summary>The data of one etcd cluster at one revision.</summary>
/// <param name="Revision">The newest revision.</param>
/// <param name="Compaction">The oldest readable revision, or 0 if nothing has been compacted.</param>
/// <param name="Records">
/// The writes in order of revision, with version 0 for a deletion. Every enumeration yields the same writes.
/// </param>
/// <param name="Leases">The leases in any order.</param>
internal sealed record SnapshotContent(long Revision, long Compaction, IEnumerable<KeyValue> Records,
    IReadOnlyList<StoredLease> Leases)
{
    public SnapshotAccounts Accounts { get; init; } = SnapshotAccounts.None;
}
