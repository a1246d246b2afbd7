namespace KvStore.Storage.Engine.Faster;

/// <summary>The state of a record according to FASTER's record header. No checksum covers it.</summary>
internal enum RecordHeaderState
{
    Current,
    /// <summary>An identical copy follows. FASTER's scans ignore the record, but its recovery does not.</summary>
    Replaced,
    /// <summary>The write was aborted, or a recovery has undone it.</summary>
    Abandoned,
}
