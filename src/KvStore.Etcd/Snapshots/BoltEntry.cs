namespace KvStore.Etcd.Snapshots;

/// <summary>An element of a leaf. The value of a bucket names its root page, or contains its only leaf.</summary>
internal readonly record struct BoltEntry(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, bool IsBucket = false);
