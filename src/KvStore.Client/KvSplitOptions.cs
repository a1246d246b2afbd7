namespace KvStore.Client;

/// <summary>The options of <see cref="KvCluster.SplitRangeAsync"/>.</summary>
public sealed record KvSplitOptions
{
    /// <summary>The keyspace of the split key. Null means <see cref="KvClientOptions.DefaultKeyspace"/>.</summary>
    public string? Keyspace { get; init; }

    /// <summary>If it is not 0, the split fails unless the key lies in the range with this id.</summary>
    public ulong Range { get; init; }

    /// <summary>The group that receives one part. With 0, the cluster chooses a group with few ranges.</summary>
    public ulong TargetGroup { get; init; }

    /// <summary>
    /// Whether the lower part moves to the target group. By default the upper part moves, which starts at the split
    /// key.
    /// </summary>
    public bool MoveLower { get; init; }
}
