namespace KvStore.Node.Disk;

/// <summary>How full a node's disk is, in increasing order.</summary>
internal enum DiskLevel
{
    /// <summary>The reserve (the disk space that is kept free for emergencies) is untouched.</summary>
    Roomy,

    /// <summary>Some of the reserve is in use. Only commands that store no new data may use more of it.</summary>
    NearlyFull,

    /// <summary>The rest of the reserve is needed for checkpoints, so the node accepts no replicated entries.</summary>
    Full,
}
