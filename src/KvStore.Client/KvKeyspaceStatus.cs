using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>A keyspace with its size.</summary>
/// <param name="Keyspace">The definition of the keyspace.</param>
/// <param name="Ranges">The number of its ranges.</param>
/// <param name="Keys">The number of keys, or null while some range has not reported it.</param>
/// <param name="Bytes">The size of the keys and values in one replica, or null while some range has not reported
/// it.</param>
public sealed record KvKeyspaceStatus(KvKeyspaceInfo Keyspace, int Ranges, long? Keys, long? Bytes)
{
    /// <summary>
    /// How the replicas, ranges or leaders differ from the placement policy. It is null if they match it, or if the
    /// keyspace has no policy.
    /// </summary>
    public string? PlacementViolation { get; init; }

    /// <summary>Why some keys are unavailable and what to do, or null if the node reaches all of them.</summary>
    public string? Outage { get; init; }

    /// <summary>Whether a group of the keyspace has permanently lost all its voters.</summary>
    public bool IsLost { get; init; }

    internal static KvKeyspaceStatus From(KeyspaceStatus status) => new(KvKeyspaceInfo.From(status.Keyspace),
        (int)status.Ranges, status.HasKeys ? (long)status.Keys : null, status.HasBytes ? (long)status.Bytes : null)
    {
        PlacementViolation = status.PlacementViolation.Length > 0 ? status.PlacementViolation : null,
        Outage = status.Outage.Length > 0 ? status.Outage : null, IsLost = status.Lost,
    };
}
