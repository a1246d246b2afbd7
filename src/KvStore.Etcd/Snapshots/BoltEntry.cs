namespace KvStore.Etcd.Snapshots;

/// <summary>
/// An element of a leaf page. For a bucket, the value holds the number of the root page, or the bucket's only leaf
/// inline.
/// </summary>
internal readonly record struct BoltEntry(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, bool IsBucket = false);
