namespace KvStore.Storage.Engine;

/// <summary>The state that FASTER's header gives a record. No checksum covers it.</summary>
internal enum RecordMark
{
    Current,
    /// <summary>An identical copy follows. FASTER's scans ignore the record, but its recovery does not.</summary>
    Replaced,
    /// <summary>The write was given up, or a recovery has undone it.</summary>
    Abandoned,
}
