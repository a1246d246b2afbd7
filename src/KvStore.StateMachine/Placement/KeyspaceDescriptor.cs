using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>A keyspace in the cluster map.</summary>
public sealed record KeyspaceDescriptor(KeyspaceId Id, string Name, Colocation Colocation)
{
    /// <summary>
    /// The prefixes under which colocation units are one level deeper, in key order. Each ends with '/', and the list
    /// also contains every shorter prefix of it that ends with '/'. Only a keyspace that is sharded by prefix has any.
    /// </summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> SpreadPrefixes { get; init; } = [];

    /// <summary>How the keyspace was created, or null if it is built in. The message must not be modified.</summary>
    public KeyspaceOrigin? Origin { get; init; }

    /// <summary>The storage quota, or null if there has never been one. The message must not be modified.</summary>
    public KeyspaceQuota? Quota { get; init; }

    /// <summary>Where the keyspace's replicas and leaders belong.</summary>
    public PlacementPolicy Placement { get; init; } = PlacementPolicy.None;

    /// <summary>The member ids for which an etcd client has raised the NOSPACE alarm, in ascending order.</summary>
    public IReadOnlyList<ulong> SpaceAlarms { get; init; } = [];

    /// <summary>The drop that is in progress, or null. The message must not be modified.</summary>
    public KeyspaceDrop? Drop { get; init; }

    /// <summary>Whether the whole keyspace is one colocation unit.</summary>
    public bool SplitNever => Colocation == Colocation.Keyspace;

    /// <summary>Whether this is an etcd keyspace that has its group to itself, as all but the first have.</summary>
    public bool HasOwnGroup { get; init; }

    /// <summary>Whether the etcd API can serve the keyspace, which is then a single range that never moves.</summary>
    public bool IsEtcd => HasOwnGroup || Id == KeyspaceId.Etcd;

    /// <summary>Where the keyspace may be cut.</summary>
    public ShardingRule Sharding => new(Colocation, SpreadPrefixes);
}
