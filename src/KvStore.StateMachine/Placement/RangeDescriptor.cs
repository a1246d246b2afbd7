using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// A range [Start, End) of a keyspace, owned by one group at an epoch. An empty End reaches to the end of the keyspace.
/// </summary>
public sealed record RangeDescriptor(RangeId Id, ulong Epoch, GroupId Group, KeyspaceId Keyspace,
    ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    /// <summary>What a transaction in this range may take in; the same for all ranges of a keyspace.</summary>
    public Colocation Colocation { get; init; }

    /// <summary>Whether the range is an etcd keyspace that has its group to itself.</summary>
    public bool HasOwnGroup { get; init; }

    /// <inheritdoc cref="KeyspaceDescriptor.IsEtcd"/>
    public bool IsEtcd => HasOwnGroup || Keyspace == KeyspaceId.Etcd;

    internal KeyBounds Keys => new(Start, End);

    public bool Contains(ReadOnlySpan<byte> key) => Keys.Contains(key);
}
