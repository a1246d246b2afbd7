using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>A keyspace in the cluster map.</summary>
public sealed record KeyspaceDescriptor(KeyspaceId Id, string Name, Colocation Colocation)
{
    /// <summary>
    /// The spread prefixes, in key order. Keys that share their first path segment normally stay in one range, but
    /// under a spread prefix only keys that also share the next segment do. Each prefix ends with '/', and the list
    /// also contains each of its shorter prefixes that ends with '/'. The list is empty unless the keyspace is sharded
    /// by prefix.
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

    /// <summary>The index whose entries the keyspace stores, or null. The message must not be modified.</summary>
    public IndexRecord? Index { get; init; }

    /// <summary>
    /// The keyspace whose quota, placement policy and drop apply to this one. For the entries of an index, that is the
    /// keyspace of the records.
    /// </summary>
    public KeyspaceId Owner => Index is null ? Id : new KeyspaceId(Index.Definition.KeyspaceId);

    /// <summary>Whether all keys of the keyspace must stay in one range.</summary>
    public bool SplitNever => Colocation == Colocation.Keyspace;

    /// <summary>
    /// Whether this is an etcd keyspace with a dedicated group. All etcd keyspaces have one, except the built-in
    /// keyspace "etcd".
    /// </summary>
    public bool HasOwnGroup { get; init; }

    /// <summary>Whether the etcd API can serve the keyspace, which is then a single range that never moves.</summary>
    public bool IsEtcd => HasOwnGroup || Id == KeyspaceId.Etcd;

    /// <summary>The rule that determines where the keyspace may be split.</summary>
    public ShardingRule Sharding => new(Colocation, SpreadPrefixes);
}
