using System.Buffers.Binary;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// The table with which a block of format 2 begins (docs/internals/formats/engine.md). It is read again for each frame,
/// so it takes no memory. All offsets are relative to the block.
/// </summary>
internal readonly ref struct FrameTable
{
    private const int FirstRecordOffset = 2, EntriesAt = 4, EntryBytes = 4, StoredEndAt = 2;

    private readonly ReadOnlySpan<byte> _bytes;

    private FrameTable(ReadOnlySpan<byte> bytes) => _bytes = bytes;

    public int Count => Read(0);

    /// <summary>The offset of the first record that begins in the block, or the block's size if none does.</summary>
    public int FirstRecordAt => Read(FirstRecordOffset);

    public static int BytesFor(int frames) => EntriesAt + frames * EntryBytes + PartChecksum.Bytes;

    /// <summary>Writes a table to the start of a stored block.</summary>
    public static void Write(Span<byte> block, long address, int firstRecordAt, ReadOnlySpan<int> contentEnds,
        ReadOnlySpan<int> storedEnds)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(block, (ushort)contentEnds.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(block[FirstRecordOffset..], checked((ushort)firstRecordAt));
        for (var i = 0; i < contentEnds.Length; i++)
        {
            var entry = block[(EntriesAt + i * EntryBytes)..];
            BinaryPrimitives.WriteUInt16LittleEndian(entry, checked((ushort)contentEnds[i]));
            BinaryPrimitives.WriteUInt16LittleEndian(entry[StoredEndAt..], checked((ushort)storedEnds[i]));
        }

        PartChecksum.Write(block[..BytesFor(contentEnds.Length)], address);
    }

    /// <summary>Returns false if the table is corrupt, or does not describe a block of these lengths.</summary>
    public static bool TryParse(ReadOnlySpan<byte> start, long address, int contentBytes, int storedBytes,
        out FrameTable table)
    {
        table = new FrameTable(start);
        var length = BytesFor(table.Count);
        if (length > start.Length || !PartChecksum.Matches(start[..length], address)) return false;
        var (contentEnd, storedEnd) = (0, length);
        for (var i = 0; i < table.Count; i++)
        {
            var (content, stored) = (table.ContentOf(i), table.StoredOf(i));
            if (content.End <= contentEnd || stored.End <= storedEnd) return false;
            (contentEnd, storedEnd) = (content.End, stored.End);
        }

        return contentEnd == contentBytes && storedEnd == storedBytes && table.FirstRecordAt <= contentBytes;
    }

    /// <summary>Returns the part of the uncompressed block that a frame contains.</summary>
    public (int Start, int End) ContentOf(int frame) =>
        (frame == 0 ? 0 : Read(EntriesAt + (frame - 1) * EntryBytes), Read(EntriesAt + frame * EntryBytes));

    /// <summary>Returns the position of a frame and its checksum in the stored block.</summary>
    public (int Start, int End) StoredOf(int frame) =>
        (frame == 0 ? BytesFor(Count) : Read(EntriesAt + (frame - 1) * EntryBytes + StoredEndAt),
            Read(EntriesAt + frame * EntryBytes + StoredEndAt));

    /// <summary>Returns the frame that contains an offset of the uncompressed block.</summary>
    public int FrameAt(int offset)
    {
        var frame = 0;
        while (ContentOf(frame).End <= offset) frame++;
        return frame;
    }

    private int Read(int at) => BinaryPrimitives.ReadUInt16LittleEndian(_bytes[at..]);
}
