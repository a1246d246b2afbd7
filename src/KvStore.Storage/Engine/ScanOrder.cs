namespace KvStore.Storage.Engine;

/// <summary>The order in which a scan returns keys (compared byte by byte).</summary>
public enum ScanOrder { Ascending, Descending }

/// <summary>Whether a scan reads the records or answers from the index alone.</summary>
public enum ScanContent { KeysAndValues, KeysOnly }

/// <summary>How much history a snapshot pins against compaction.</summary>
public enum SnapshotHistory
{
    /// <summary>Only the versions that are visible at the snapshot's revision.</summary>
    None,
    /// <summary>
    /// All history since the compaction revision, which <see cref="RangeSnapshot.Records"/> requires.
    /// </summary>
    All,
}
