namespace KvStore.Storage.Engine.LogFiles;

/// <summary>How a step of a <see cref="LogCompressor"/> has ended.</summary>
public enum CompressionOutcome
{
    /// <summary>No file is being compressed any more. Another file may be waiting.</summary>
    Ended,

    /// <summary>The next step continues with the same file.</summary>
    Advanced,

    /// <summary>The file stays plain for now, usually for lack of disk space. The cause has been logged.</summary>
    Postponed,
}
