using KvStore.Protocol.V1;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Requests;

/// <summary>Converts between the sharding modes of the API and those of the cluster map.</summary>
internal static class ShardingModes
{
    public static Sharding ToProto(Colocation colocation) => colocation switch
    {
        Colocation.Anywhere => Sharding.Anywhere,
        Colocation.Keyspace => Sharding.Never,
        _ => Sharding.ByPrefix,
    };

    /// <summary>Returns null for a mode that is unspecified or unknown.</summary>
    public static Colocation? FromProto(Sharding sharding) => sharding switch
    {
        Sharding.Anywhere => Colocation.Anywhere,
        Sharding.ByPrefix => Colocation.ByPrefix,
        Sharding.Never => Colocation.Keyspace,
        _ => null,
    };
}
