namespace KvStore.Node.Disk;

/// <summary>How full a node's disk is, in increasing order.</summary>
internal enum DiskLevel
{
    /// <summary>The whole reserve is free.</summary>
    Roomy,

    /// <summary>A part of the reserve is used. Commands that store nothing may use more of it.</summary>
    NearlyFull,

    /// <summary>The rest of the reserve is needed for checkpoints, so the node accepts no replicated entries.</summary>
    Full,
}
