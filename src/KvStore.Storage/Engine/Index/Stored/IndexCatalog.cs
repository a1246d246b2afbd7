using System.Buffers.Binary;
using System.Text;

namespace KvStore.Storage.Engine.Index.Stored;

/// <summary>The list of index blocks that belongs to one checkpoint (docs/internals/formats/engine.md).</summary>
internal static class IndexCatalog
{
    public const string FilePrefix = "index-";
    private const byte Format = 1;
    private const int OffsetAt = 8, LengthAt = 12, ChecksumAt = 16, EntryBytes = 20;

    public static byte[] Encode(string checkpoint, IReadOnlyList<IndexBlockLocation> blocks)
    {
        var header = HeaderOf(checkpoint);
        var content = new byte[header.Length + blocks.Count * EntryBytes];
        header.CopyTo(content, 0);
        for (var i = 0; i < blocks.Count; i++)
        {
            var entry = content.AsSpan(header.Length + i * EntryBytes);
            BinaryPrimitives.WriteInt64LittleEndian(entry, blocks[i].Page);
            BinaryPrimitives.WriteInt32LittleEndian(entry[OffsetAt..], blocks[i].Offset);
            BinaryPrimitives.WriteInt32LittleEndian(entry[LengthAt..], blocks[i].Length);
            BinaryPrimitives.WriteUInt32LittleEndian(entry[ChecksumAt..], blocks[i].Checksum);
        }

        return content;
    }

    /// <summary>Returns null if the content is malformed, or belongs to another format or checkpoint.</summary>
    public static List<IndexBlockLocation>? Decode(string checkpoint, ReadOnlySpan<byte> content)
    {
        var header = HeaderOf(checkpoint);
        if (!content.StartsWith(header) || (content.Length - header.Length) % EntryBytes != 0) return null;
        List<IndexBlockLocation> blocks = [];
        for (var entry = content[header.Length..]; !entry.IsEmpty; entry = entry[EntryBytes..])
        {
            var block = new IndexBlockLocation(BinaryPrimitives.ReadInt64LittleEndian(entry),
                BinaryPrimitives.ReadInt32LittleEndian(entry[OffsetAt..]),
                BinaryPrimitives.ReadInt32LittleEndian(entry[LengthAt..]),
                BinaryPrimitives.ReadUInt32LittleEndian(entry[ChecksumAt..]));
            if (block is not { Page: >= 0, Offset: >= 0, Length: >= 0, End: <= int.MaxValue }) return null;
            blocks.Add(block);
        }

        return blocks;
    }

    private static byte[] HeaderOf(string checkpoint) =>
        [Format, checked((byte)checkpoint.Length), .. Encoding.ASCII.GetBytes(checkpoint)];
}
