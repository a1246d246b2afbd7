namespace KvStore.Collections.Internal;

internal sealed record CatalogEntry(bool IsUnique, IndexState State);
