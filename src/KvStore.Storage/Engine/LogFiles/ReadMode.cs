namespace KvStore.Storage.Engine.LogFiles;

/// <summary>How a read of a log file uses the operating system's page cache.</summary>
internal enum ReadMode
{
    /// <summary>The read uses only the page cache, and gives up if it would have to wait.</summary>
    NonBlocking,

    /// <summary>The read uses the page cache, and waits for the disk if necessary.</summary>
    Blocking,

    /// <summary>The read bypasses the page cache. No other thread may use the open file meanwhile.</summary>
    Uncached,
}
