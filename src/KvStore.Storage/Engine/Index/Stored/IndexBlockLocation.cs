namespace KvStore.Storage.Engine.Index.Stored;

/// <summary>Where the block of a log page is stored in its index file, and the checksum of that block.</summary>
internal readonly record struct IndexBlockLocation(long Page, int Offset, int Length, uint Checksum)
{
    public long End => (long)Offset + Length;

    public static uint ChecksumOf(long page, ReadOnlySpan<byte> block) =>
        Crc32C.Append(Crc32C.Append(0, (ulong)page), block);

    public bool Matches(ReadOnlySpan<byte> block) => block.Length == Length && ChecksumOf(Page, block) == Checksum;
}
