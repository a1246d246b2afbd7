namespace KvStore.Client;

/// <summary>Specifies which keys of a scan or a count come from one state of the database.</summary>
public enum KvScanIsolation
{
    /// <summary>
    /// The keys of each range come from one snapshot, and the ranges are read one after another. The scan can see part
    /// of a transaction, but it never delays writers, and needs a range only when it reaches it.
    /// </summary>
    PerRange,

    /// <summary>
    /// All keys come from one snapshot. This costs nothing more if the interval lies in one range, or if the first page
    /// reaches the limit. Otherwise the scan first calls <see cref="KvKeyspace.SnapshotAsync"/>.
    /// </summary>
    Snapshot,
}
