using System.Buffers.Binary;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// A blocked Bloom filter over <see cref="KeyHash"/> (docs/internals/formats/engine.md). A key sets two bits in each of
/// the four words of one block, so a test costs one cache miss. About one absent key in 200 passes it.
/// </summary>
internal static class KeyFilter
{
    private const int BitsPerKey = 12, BlockBytes = 32;

    public static int BytesFor(int keys) => (int)((long)keys * BitsPerKey / 8 / BlockBytes + 1) * BlockBytes;

    public static void Add(Span<byte> filter, ulong hash)
    {
        var block = filter.Slice(BlockOf(filter.Length, hash), BlockBytes);
        for (int at = 0; at < BlockBytes; at += sizeof(ulong), hash >>= 12)
            BinaryPrimitives.WriteUInt64LittleEndian(block[at..],
                BinaryPrimitives.ReadUInt64LittleEndian(block[at..]) | BitsOf(hash));
    }

    public static bool MayContain(ReadOnlySpan<byte> filter, ulong hash)
    {
        var block = filter.Slice(BlockOf(filter.Length, hash), BlockBytes);
        for (int at = 0; at < BlockBytes; at += sizeof(ulong), hash >>= 12)
            if ((~BinaryPrimitives.ReadUInt64LittleEndian(block[at..]) & BitsOf(hash)) != 0) return false;
        return true;
    }

    private static int BlockOf(int filterBytes, ulong hash) =>
        (int)Math.BigMul(hash, (ulong)(filterBytes / BlockBytes), out _) * BlockBytes;

    private static ulong BitsOf(ulong hash) => 1UL << (int)(hash & 63) | 1UL << (int)(hash >> 6 & 63);
}
