namespace KvStore.Jepsen.Disks;

/// <summary>The kind of storage for a node's data. Each kind supports all faults of the preceding kinds.</summary>
internal enum DiskKind
{
    /// <summary>A directory in the host's file system.</summary>
    Directory,
    /// <summary>A separate file system in an image file, which supports simulated power loss.</summary>
    Image,
    /// <summary>An image file on a tmpfs. Shrinking the tmpfs simulates a disk failure.</summary>
    ImageInMemory,
}
