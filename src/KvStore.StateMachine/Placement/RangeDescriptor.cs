using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// A range [Start, End) of a keyspace, with its owner group and its epoch. An empty End means the end of the keyspace.
/// </summary>
public sealed record RangeDescriptor(RangeId Id, ulong Epoch, GroupId Group, KeyspaceId Keyspace,
    ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    /// <summary>The keyspace's sharding mode, which determines the keys that one transaction may combine.</summary>
    public Colocation Colocation { get; init; }

    /// <summary>Whether the range is an etcd keyspace with a dedicated group.</summary>
    public bool HasOwnGroup { get; init; }

    /// <inheritdoc cref="KeyspaceDescriptor.IsEtcd"/>
    public bool IsEtcd => HasOwnGroup || Keyspace == KeyspaceId.Etcd;

    internal KeyBounds Keys => new(Start, End);

    public bool Contains(ReadOnlySpan<byte> key) => Keys.Contains(key);
}
