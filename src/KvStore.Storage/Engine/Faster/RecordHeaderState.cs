namespace KvStore.Storage.Engine.Faster;

/// <summary>The state of a record according to FASTER's record header. No checksum covers it.</summary>
internal enum RecordHeaderState
{
    Current,
    /// <summary>
    /// The record was replaced by an identical copy later in the log. FASTER's scans ignore the record, but its
    /// recovery does not.
    /// </summary>
    Replaced,
    /// <summary>The write was aborted, or a recovery has undone it.</summary>
    Abandoned,
}
