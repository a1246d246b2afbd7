using System.Buffers.Binary;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// The layout of one page of sorted, prefix-compressed keys (docs/internals/formats/engine.md). Every sixteenth entry
/// is a restart point, which has its whole key. The callers have verified the page's checksum.
/// </summary>
internal static class PageLayout
{
    public const int RestartInterval = 16;

    /// <summary>The maximum size of the three length fields at the start of an entry.</summary>
    public const int EntryHeaderBytesMax = 5;

    /// <summary>The bytes at the end of a page with this many restart points.</summary>
    public static int TrailerBytes(int restarts) => (2 + restarts) * sizeof(ushort);

    /// <summary>The offset at which the last entry ends.</summary>
    public static int EndOf(ReadOnlySpan<byte> page) => TrailerField(page, 0);

    /// <summary>Appends the page's entry with this number, and updates the trailer.</summary>
    /// <returns>The offset at which the entry ends.</returns>
    public static int Append(Span<byte> page, int number, int shared, ReadOnlySpan<byte> suffix,
        ReadOnlySpan<byte> state)
    {
        int at = EndOf(page);
        if (number % RestartInterval == 0)
        {
            SetTrailerField(page, 1, number / RestartInterval + 1);
            SetTrailerField(page, 2 + number / RestartInterval, at);
        }
        Varint.Write(page, ref at, (ulong)shared);
        Varint.Write(page, ref at, (ulong)suffix.Length);
        page[at++] = (byte)state.Length;
        suffix.CopyTo(page[at..]);
        state.CopyTo(page[(at + suffix.Length)..]);
        at += suffix.Length + state.Length;
        SetTrailerField(page, 0, at);
        return at;
    }

    /// <summary>
    /// Reads the entry at an offset, and advances the offset to the entry's end. The entry's last bytes are its encoded
    /// state.
    /// </summary>
    /// <returns>The part of its key that follows the <paramref name="shared"/> bytes of the previous key.</returns>
    public static ReadOnlySpan<byte> Read(ReadOnlySpan<byte> page, scoped ref int at, out int shared,
        out int stateBytes)
    {
        shared = (int)Varint.Read(page, ref at);
        int suffixBytes = (int)Varint.Read(page, ref at);
        stateBytes = page[at++];
        var suffix = page.Slice(at, suffixBytes);
        at += suffixBytes + stateBytes;
        return suffix;
    }

    /// <summary>The offset of the last restart point whose key is at most this key, or of the first one.</summary>
    public static int RestartAt(ReadOnlySpan<byte> page, ReadOnlySpan<byte> key)
    {
        int low = 1, high = TrailerField(page, 1);
        while (low < high)
        {
            int middle = (low + high) >>> 1, at = TrailerField(page, 2 + middle);
            if (Read(page, ref at, out _, out _).SequenceCompareTo(key) <= 0) low = middle + 1;
            else high = middle;
        }
        return TrailerField(page, 2 + low - 1);
    }

    public static bool TryFind(ReadOnlySpan<byte> page, ReadOnlySpan<byte> key, out VersionSlot version)
    {
        // Loop invariant: all entries read so far sort before the searched key, and the last of them shares its first
        // `matched` bytes with that key.
        for (int at = RestartAt(page, key), end = EndOf(page), matched = 0; at < end;)
        {
            var suffix = Read(page, ref at, out int shared, out int stateBytes);
            if (shared > matched) continue;
            if (shared < matched) break;
            int common = suffix.CommonPrefixLength(key[matched..]);
            matched += common;
            if (common == suffix.Length && matched == key.Length)
            {
                version = PagedVersionCodec.Read(page[(at - stateBytes)..at]);
                return true;
            }
            if (common < suffix.Length && (matched == key.Length || suffix[common] > key[matched])) break;
        }
        version = default;
        return false;
    }

    private static int TrailerField(ReadOnlySpan<byte> page, int field) =>
        BinaryPrimitives.ReadUInt16LittleEndian(page[^((field + 1) * sizeof(ushort))..]);

    private static void SetTrailerField(Span<byte> page, int field, int value) =>
        BinaryPrimitives.WriteUInt16LittleEndian(page[^((field + 1) * sizeof(ushort))..], (ushort)value);
}
