using System.Buffers.Binary;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// Sorts index entries by key. Each round packs seven bytes of every key into an integer and sorts the integers, so
/// most comparisons do not read a key.
/// </summary>
internal static class EntrySort
{
    private const int BytesPerMark = 7;

    public static void Sort(IKeySource keys, Span<int> entries) =>
        Sort(keys, entries, new ulong[entries.Length], skip: 0);

    /// <param name="skip">The length of a prefix that all keys share.</param>
    private static void Sort(IKeySource keys, Span<int> entries, Span<ulong> marks, int skip)
    {
        skip = SharedBytes(keys, entries, skip);
        for (int i = 0; i < entries.Length; i++) marks[i] = MarkOf(keys.KeyOf(entries[i])[skip..]);
        marks.Sort(entries);
        for (int start = 0, end; start < entries.Length; start = end)
        {
            for (end = start + 1; end < entries.Length && marks[end] == marks[start]; end++) { }
            if (end - start > 1 && (byte)marks[start] > BytesPerMark)
                Sort(keys, entries[start..end], marks[start..end], skip + BytesPerMark);
        }
    }

    private static int SharedBytes(IKeySource keys, ReadOnlySpan<int> entries, int skip)
    {
        if (entries.Length == 0) return skip;
        var shared = keys.KeyOf(entries[0])[skip..];
        foreach (int entry in entries[1..])
        {
            if (shared.Length == 0) break;
            shared = shared[..shared.CommonPrefixLength(keys.KeyOf(entry)[skip..])];
        }
        return skip + shared.Length;
    }

    /// <summary>
    /// Packs the next seven bytes of a key into an integer. The lowest byte holds the remaining length, capped at
    /// eight. A key therefore sorts before the longer keys that it is a prefix of, and different keys have equal
    /// results only if both have more bytes.
    /// </summary>
    private static ulong MarkOf(ReadOnlySpan<byte> rest)
    {
        if (rest.Length > BytesPerMark)
            return BinaryPrimitives.ReadUInt64BigEndian(rest) & ~0xFFUL | (BytesPerMark + 1);
        ulong mark = 0;
        for (int i = 0; i < BytesPerMark; i++) mark = mark << 8 | (i < rest.Length ? rest[i] : 0u);
        return mark << 8 | (uint)rest.Length;
    }
}
