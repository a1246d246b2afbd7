namespace KvStore.Client;

/// <summary>Specifies which keys of a scan or a count come from one state of the database.</summary>
public enum KvScanIsolation
{
    /// <summary>The keys of each range come from one snapshot, and the ranges are read one after another.</summary>
    PerRange,

    /// <summary>
    /// All keys come from one snapshot. This costs nothing more while the interval lies in one range. Otherwise the
    /// scan first calls <see cref="KvKeyspace.SnapshotAsync"/>, which is linearizable and needs cluster version 3.
    /// </summary>
    Snapshot,
}
