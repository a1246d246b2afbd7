using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Converts a <see cref="RangeDescriptor"/> to and from its protobuf form in commands and in the group state.
/// </summary>
internal static class RangeDescriptorCodec
{
    public static RangeRecord ToRecord(this RangeDescriptor range) => new()
    {
        RangeId = range.Id.Value, Epoch = range.Epoch, GroupId = range.Group.Value, KeyspaceId = range.Keyspace.Value,
        Start = ByteString.CopyFrom(range.Start.Span), End = ByteString.CopyFrom(range.End.Span),
        SplitNever = range.Colocation == Colocation.Keyspace,
        SplitAnywhere = range.Colocation == Colocation.Anywhere, Etcd = range.HasOwnGroup,
    };

    public static RangeDescriptor FromRecord(RangeRecord record) =>
        new(new RangeId(record.RangeId), record.Epoch, new GroupId(record.GroupId), new KeyspaceId(record.KeyspaceId),
            record.Start.Memory, record.End.Memory)
        {
            Colocation = ColocationOf(record.SplitNever, record.SplitAnywhere), HasOwnGroup = record.Etcd,
        };

    /// <summary>Decodes the sharding mode from the two flags that range and keyspace records store.</summary>
    public static Colocation ColocationOf(bool splitNever, bool splitAnywhere) =>
        splitNever ? Colocation.Keyspace : splitAnywhere ? Colocation.Anywhere : Colocation.ByPrefix;
}
