using Google.Protobuf;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Keyspaces;

/// <summary>Converts the keyspaces of the cluster map to kvstore.v1 messages.</summary>
internal static class KeyspaceMessages
{
    public static V1.KeyspaceDescriptor ToProto(KeyspaceDescriptor keyspace) => new()
    {
        KeyspaceId = keyspace.Id.Value, Name = keyspace.Name, Sharding = ShardingModes.ToProto(keyspace.Colocation),
        QuotaBytes = keyspace.Quota?.Bytes ?? 0, Dropping = keyspace.Drop is not null, Etcd = keyspace.IsEtcd,
        CreatedUnixTimeMs = keyspace.Origin?.UnixTimeMs ?? 0, CreatedMapRevision = KeyspaceRules.CreatedAt(keyspace.Id),
        FirstRevision = keyspace.Origin?.RevisionFloor + (keyspace.IsEtcd ? 1UL : 0) ?? 0,
        SpreadPrefixes = { keyspace.SpreadPrefixes.Select(UnsafeByteOperations.UnsafeWrap) },
    };

    public static V1.DroppedKeyspace ToProto(KeyspaceDrop drop) => new()
    {
        KeyspaceId = drop.KeyspaceId, Name = drop.Name, UnixTimeMs = drop.UnixTimeMs,
        UnsavedHolds = { drop.UnsavedHolds },
    };
}
