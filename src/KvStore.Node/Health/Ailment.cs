namespace KvStore.Node.Health;

/// <summary>How a node is much slower than its peers. The values are part of the peer protocol.</summary>
internal enum Ailment
{
    None = 0,

    /// <summary>The syncs of the write-ahead log are slow, or hang.</summary>
    SlowDisk = 1,

    /// <summary>The process waits for the CPU although it uses little of it.</summary>
    Starved = 2,

    /// <summary>The links to all other nodes of the region are slow.</summary>
    SlowLinks = 3,
}
