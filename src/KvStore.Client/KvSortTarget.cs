namespace KvStore.Client;

/// <summary>The property by which a query orders its entries. Equal entries are in ascending key order.</summary>
public enum KvSortTarget
{
    /// <summary>The key, in unsigned byte order.</summary>
    Key = 0,
    /// <summary>The key's <see cref="KvEntry.Version"/>.</summary>
    Version = 1,
    /// <summary>The revision that created the key.</summary>
    CreateRevision = 2,
    /// <summary>The revision of the key's last write.</summary>
    ModRevision = 3,
    /// <summary>
    /// The value, in unsigned byte order. The node reads all values of the interval again for each 1 MiB page of
    /// results.
    /// </summary>
    Value = 4,
}
