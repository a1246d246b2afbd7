namespace KvStore.Node.Memory;

/// <summary>The estimated memory that a node uses for one purpose.</summary>
/// <param name="Name">The name in the status and in the metrics.</param>
internal readonly record struct MemoryUse(string Name, long Bytes);
