namespace KvStore.Node.Memory;

/// <summary>A node's memory at one moment.</summary>
/// <param name="UsedBytes">The resident memory of the process. If the node shares its process with an application, this
/// is the sum of the node's estimated uses instead.</param>
internal sealed record MemoryReport(long LimitBytes, long UsedBytes, MemoryLevel Level, IReadOnlyList<MemoryUse> Uses);
