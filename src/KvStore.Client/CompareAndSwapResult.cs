namespace KvStore.Client;

/// <summary>The result of a compare-and-swap or compare-and-delete.</summary>
/// <param name="Swapped">Whether the key matched the expectation and was therefore written.</param>
/// <param name="Revision">The revision of the write, or the range's current revision if nothing was written.</param>
/// <param name="Current">If nothing was written, the key's current entry, or null if the key does not exist.</param>
public readonly record struct CompareAndSwapResult(bool Swapped, ulong Revision, KvEntry? Current);
