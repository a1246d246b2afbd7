namespace KvStore.Storage.Engine;

/// <summary>The property by which a read orders its entries. The numbers are those of kvstore.v1.</summary>
public enum SortTarget { Key = 0, Version = 1, CreateRevision = 2, ModRevision = 3, Value = 4 }
