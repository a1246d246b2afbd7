namespace KvStore.Storage.Engine;

/// <summary>A stored record failed its checksum, or cannot be read. The replica must be rebuilt.</summary>
public sealed class RecordCorruptException(string message, Exception? cause = null) : IOException(message, cause)
{
    /// <summary>Whether only one record is affected, so that the store can still read and write all others.</summary>
    public bool IsConfined { get; init; }

    /// <summary>Whether only an index page is affected, which the store rebuilds when it is opened again.</summary>
    public bool IsRepairedByReopening { get; init; }
}
