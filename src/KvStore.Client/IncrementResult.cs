namespace KvStore.Client;

/// <summary>The result of an increment.</summary>
/// <param name="Value">The value after the increment.</param>
/// <param name="Revision">The revision of the write.</param>
public readonly record struct IncrementResult(long Value, ulong Revision);
