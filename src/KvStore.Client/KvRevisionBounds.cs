namespace KvStore.Client;

/// <summary>The revisions at which a range can be read.</summary>
/// <param name="Oldest">Reads of earlier revisions throw <see cref="KvCompactedException"/>.</param>
/// <param name="Newest">The range's current revision.</param>
public readonly record struct KvRevisionBounds(ulong Oldest, ulong Newest);
