namespace KvStore.Node.Memory;

/// <summary>A node's memory at one moment.</summary>
/// <param name="UsedBytes">
/// The resident memory of the process, or the sum of the uses if the limit is only a part of the process.
/// </param>
internal sealed record MemoryReport(long LimitBytes, long UsedBytes, MemoryLevel Level, IReadOnlyList<MemoryUse> Uses);
