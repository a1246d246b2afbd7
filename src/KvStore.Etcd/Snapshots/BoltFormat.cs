namespace KvStore.Etcd.Snapshots;

/// <summary>The constants of bbolt's file format (docs/internals/formats/etcd-snapshot.md).</summary>
internal static class BoltFormat
{
    public const uint Magic = 0xED0CDAED, Version = 2;
    public const int PageHeaderBytes = 16, ElementBytes = 16, BucketHeaderBytes = 16, MetaBytes = 64;
    public const ushort BranchPage = 1, LeafPage = 2, MetaPage = 4, FreelistPage = 16;

    /// <summary>The flag of a leaf element whose value is a bucket.</summary>
    public const uint BucketElement = 1;

    /// <summary>Returns the 64-bit FNV-1a hash of the fields that precede the checksum of a meta page.</summary>
    public static ulong ChecksumOf(ReadOnlySpan<byte> meta)
    {
        var hash = 0xCBF29CE484222325;
        foreach (var next in meta[..(MetaBytes - sizeof(ulong))]) hash = unchecked((hash ^ next) * 0x100000001B3);
        return hash;
    }
}
