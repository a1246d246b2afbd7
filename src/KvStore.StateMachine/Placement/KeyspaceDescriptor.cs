namespace KvStore.StateMachine.Placement;

/// <summary>A keyspace in the cluster map.</summary>
public sealed record KeyspaceDescriptor(KeyspaceId Id, string Name, Colocation Colocation)
{
    /// <summary>
    /// The prefixes under which colocation units are one level deeper, in key order. Each ends with '/', and the list
    /// also contains every shorter prefix of it that ends with '/'. Only a keyspace that is sharded by prefix has any.
    /// </summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> SpreadPrefixes { get; init; } = [];

    /// <summary>Whether the whole keyspace is one colocation unit.</summary>
    public bool SplitNever => Colocation == Colocation.Keyspace;

    /// <summary>Where the keyspace may be cut.</summary>
    public ShardingRule Sharding => new(Colocation, SpreadPrefixes);
}
