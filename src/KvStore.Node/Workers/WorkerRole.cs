namespace KvStore.Node.Workers;

/// <summary>Whether and why calls wait for a worker. A long iteration that delays calls counts as a stall.</summary>
public enum WorkerRole
{
    /// <summary>The worker's iterations may be long, and are not monitored.</summary>
    Background,
    /// <summary>The worker replicates entries.</summary>
    Replication,
    /// <summary>The worker writes the log, and waits for nothing but the disk.</summary>
    Log,
    /// <summary>The worker applies committed entries.</summary>
    Apply,
}
