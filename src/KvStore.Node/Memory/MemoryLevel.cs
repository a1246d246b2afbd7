namespace KvStore.Node.Memory;

/// <summary>
/// The severity of a node's memory shortage. At each level, the restrictions of the lower levels also apply. The
/// numeric values are part of the peer protocol, the status and the metrics.
/// </summary>
internal enum MemoryLevel
{
    Normal = 0,

    /// <summary>History is compacted early, and the events that wait for slow watchers are limited strictly.</summary>
    Tight = 1,

    /// <summary>The node refuses commands that store data, additional watches, and incoming Raft snapshots.</summary>
    NearlyFull = 2,

    /// <summary>
    /// The node limits concurrent calls, and its lagging replicas stop catching up with their leaders.
    /// </summary>
    Full = 3,
}
