namespace KvStore.Collections.Internal;

internal sealed record StoredIndex(bool IsUnique, IndexState State);
