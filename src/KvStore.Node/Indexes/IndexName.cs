using Google.Protobuf;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;

namespace KvStore.Node.Indexes;

/// <summary>Identifies an index for its users. A rebuild changes the id of an index, but not its name.</summary>
internal readonly record struct IndexName(KeyspaceId Keyspace, ByteString Prefix, string Name)
{
    public static IndexName Of(IndexDefinition index) =>
        new(new KeyspaceId(index.KeyspaceId), index.Prefix, index.Name);

    public IndexDescriptor? FindIn(ClusterMap? map) => map?.FindIndex(Keyspace, Prefix.Span, Name);

    /// <summary>Describes the index for messages. An invalid name may be long, so it is truncated.</summary>
    public override string ToString() =>
        $"'{string.Concat(Name.EnumerateRunes().Take(IndexLimits.NameLengthMax))}' on the prefix "
        + KeyText.Of(Prefix.Span);
}
