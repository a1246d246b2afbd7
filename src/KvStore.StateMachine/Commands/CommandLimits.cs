using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// What a node accepts from callers (docs/reference/limits.md). Etcd keyspaces have higher limits. They are never split
/// or handed off, so range bounds stay short and hand-offs carry only ordinary records.
/// </summary>
public sealed record CommandLimits
{
    /// <summary>Frozen: apply checks it, too, so all replicas must agree.</summary>
    public const int KeyBytesMax = 4096;
    public const int BatchBytesMax = 4 << 20;
    public const int ValueBytesMaxDefault = 1536 << 10;

    /// <summary>The largest value outside etcd keyspaces, whatever the setting says.</summary>
    public const int OrdinaryValueBytesMax = 3 << 20;

    /// <summary>The highest setting, and so the longest key of an etcd keyspace. Frozen: apply checks keys.</summary>
    public const int EtcdBytesMax = 10 << 20;

    public static readonly CommandLimits Default = new();

    /// <summary>No node accepts more.</summary>
    public static readonly CommandLimits Highest = ForEtcd(EtcdBytesMax) with { ValueBytesMax = int.MaxValue };

    private static readonly CommandLimits HighestOrdinary = new() { ValueBytesMax = int.MaxValue };

    /// <summary>Largest value, in bytes; apply does not check it, so nodes may differ.</summary>
    public int ValueBytesMax { get; init; } = ValueBytesMaxDefault;

    public int LongestKey { get; private init; } = KeyBytesMax;

    public int LargestBatch { get; private init; } = BatchBytesMax;

    public TransactionDialect Dialect { get; private init; }

    /// <param name="valueBytesMax">The node's setting.</param>
    public static CommandLimits ForOrdinary(int valueBytesMax) =>
        new() { ValueBytesMax = Math.Min(valueBytesMax, OrdinaryValueBytesMax) };

    /// <summary>A batch has room for a key and a value, or for both bounds of an interval.</summary>
    /// <param name="valueBytesMax">The node's setting.</param>
    public static CommandLimits ForEtcd(int valueBytesMax) => new()
    {
        ValueBytesMax = valueBytesMax, LongestKey = Math.Max(KeyBytesMax, valueBytesMax),
        LargestBatch = Math.Max(BatchBytesMax, 2 * valueBytesMax + (1 << 20)), Dialect = TransactionDialect.Etcd,
    };

    /// <summary>The limits that do not depend on a setting, which are those that apply checks.</summary>
    public static CommandLimits Frozen(bool isEtcd, uint clusterVersion) =>
        isEtcd && clusterVersion >= ClusterVersions.LargeEtcdRecords ? Highest : HighestOrdinary;
}
