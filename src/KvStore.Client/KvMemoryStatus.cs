using System.Collections.ObjectModel;
using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>The memory that a node reports.</summary>
public sealed class KvMemoryStatus
{
    /// <summary>The setting <c>MemoryMebibytesMax</c>, or the memory of the node's container or machine.</summary>
    public long LimitBytes { get; init; }

    /// <summary>
    /// The resident memory of the node's process. An embedded node with its own limit reports the sum of the estimates
    /// in <see cref="BytesByUse"/>.
    /// </summary>
    public long UsedBytes { get; init; }

    /// <summary>The node's memory pressure.</summary>
    public KvMemoryLevel Level { get; init; }

    /// <summary>
    /// Estimates in bytes for <c>records</c>, <c>cache</c>, <c>index</c>, <c>watches</c>, <c>sessions</c>,
    /// <c>leases</c> (with locks), <c>transactions</c>, <c>queues</c>, <c>calls</c> and <c>other</c>. Later releases
    /// may add categories.
    /// </summary>
    public IReadOnlyDictionary<string, long> BytesByUse { get; init; } = ReadOnlyDictionary<string, long>.Empty;

    internal static KvMemoryStatus From(MemoryStatus memory) => new()
    {
        LimitBytes = (long)memory.LimitBytes, UsedBytes = (long)memory.UsedBytes,
        Level = (KvMemoryLevel)Math.Min(memory.Level, (uint)KvMemoryLevel.Full),
        BytesByUse = memory.BytesByUse.ToDictionary(use => use.Key, use => (long)use.Value),
    };
}
