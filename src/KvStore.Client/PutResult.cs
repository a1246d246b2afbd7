namespace KvStore.Client;

/// <summary>The result of a put.</summary>
/// <param name="Revision">The revision of the write, which is the key's new <see cref="KvEntry.ModRevision"/>.</param>
public readonly record struct PutResult(ulong Revision);
