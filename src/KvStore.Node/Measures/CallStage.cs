namespace KvStore.Node.Measures;

/// <summary>The stages among which the duration of a call is divided.</summary>
internal enum CallStage
{
    /// <summary>A write waits for its log entry, for a moving range, or for the registration of a lease.</summary>
    Queue = 0,
    LockWait = 1,
    /// <summary>The leader writes the entry to its own disk.</summary>
    Sync = 2,
    /// <summary>The call waits for other replicas or other groups.</summary>
    Replication = 3,
    Apply = 4,
    /// <summary>The node reads the keys of a read, or prepares the response.</summary>
    Other = 5,
}
