namespace KvStore.Node.Memory;

/// <summary>
/// How short a node is of memory. Each level includes the measures of the lower ones. The numbers are part of the peer
/// protocol, the status and the metrics.
/// </summary>
internal enum MemoryLevel
{
    Normal = 0,

    /// <summary>History is compacted early, and the events that wait for slow watchers are limited strictly.</summary>
    Tight = 1,

    /// <summary>Commands that store data, further watches and snapshots are refused.</summary>
    NearlyFull = 2,

    /// <summary>The node limits concurrent calls, and its replicas do not catch up.</summary>
    Full = 3,
}
