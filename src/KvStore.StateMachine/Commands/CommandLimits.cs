using KvStore.Shared.Versions;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// The size limits for requests (docs/reference/limits.md). Etcd keyspaces have higher limits. Their ranges are never
/// split or moved, so their larger keys never become range bounds and their larger records are never copied between
/// groups.
/// </summary>
public sealed record CommandLimits
{
    /// <summary>
    /// The maximum key length. It must never change, because apply checks it and all replicas must agree.
    /// </summary>
    public const int KeyBytesMax = 4096;
    public const int BatchBytesMax = 4 << 20;
    public const int ValueBytesMaxDefault = 1536 << 10;

    /// <summary>The maximum value size outside etcd keyspaces, regardless of the node's setting.</summary>
    public const int OrdinaryValueBytesMax = 3 << 20;

    /// <summary>
    /// The highest value that a node's maximum value size can be set to. It is also the maximum key length in an etcd
    /// keyspace. It must never change, because apply checks key lengths.
    /// </summary>
    public const int EtcdBytesMax = 10 << 20;

    public static readonly CommandLimits Default = new();

    /// <summary>The highest limits that any node can be configured with.</summary>
    public static readonly CommandLimits Highest = ForEtcd(EtcdBytesMax) with { ValueBytesMax = int.MaxValue };

    private static readonly CommandLimits HighestOrdinary = new() { ValueBytesMax = int.MaxValue };

    /// <summary>The maximum value size in bytes. Apply does not check it, so it may differ between nodes.</summary>
    public int ValueBytesMax { get; init; } = ValueBytesMaxDefault;

    public int LongestKey { get; private init; } = KeyBytesMax;

    public int LargestBatch { get; private init; } = BatchBytesMax;

    public TransactionDialect Dialect { get; private init; }

    /// <param name="valueBytesMax">The maximum value size that the node is configured with.</param>
    public static CommandLimits ForOrdinary(int valueBytesMax) =>
        new() { ValueBytesMax = Math.Min(valueBytesMax, OrdinaryValueBytesMax) };

    /// <summary>
    /// Returns the limits of an etcd keyspace. The batch limit leaves room for a key and a value, or for both bounds of
    /// an interval.
    /// </summary>
    /// <param name="valueBytesMax">The maximum value size that the node is configured with.</param>
    public static CommandLimits ForEtcd(int valueBytesMax) => new()
    {
        ValueBytesMax = valueBytesMax, LongestKey = Math.Max(KeyBytesMax, valueBytesMax),
        LargestBatch = Math.Max(BatchBytesMax, 2 * valueBytesMax + (1 << 20)), Dialect = TransactionDialect.Etcd,
    };

    /// <summary>
    /// Returns the limits that replicas check when they apply a command. All replicas must agree, so these limits do
    /// not depend on any node's settings.
    /// </summary>
    public static CommandLimits Frozen(bool isEtcd, uint clusterVersion) =>
        isEtcd && ClusterFeature.LargeEtcdRecords.IsEnabledAt(clusterVersion) ? Highest : HighestOrdinary;
}
