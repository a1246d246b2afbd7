namespace KvStore.Node.Indexes;

/// <summary>A write that a transaction has buffered.</summary>
/// <param name="Keys">The key that is written, or the interval that is deleted.</param>
/// <param name="Value">The new value, or null for a deletion.</param>
internal readonly record struct PendingWrite(KeySpan Keys, ReadOnlyMemory<byte>? Value = null);
