namespace KvStore.Storage.Engine;

/// <summary>
/// The state that a checkpoint stores in addition to the records: the ranges, and the node's opaque state
/// (docs/internals/formats/engine.md).
/// </summary>
internal sealed record GroupStoreState(IReadOnlyList<StoredRange> Ranges, ReadOnlyMemory<byte> NodeState)
{
    private const byte Format = 1;

    /// <summary>The <see cref="Index.Paging.PageCatalog"/>. Releases up to 0.3.0 ignore it.</summary>
    public ReadOnlyMemory<byte> Catalog { get; init; }

    public byte[] Encode() => Encode(NodeState.Length, to => NodeState.Span.CopyTo(to));

    /// <summary>
    /// Serializes the checkpoint's state. The callback writes the node's state directly into the result, which avoids
    /// copying what can be hundreds of mebibytes.
    /// </summary>
    public byte[] Encode(int stateBytes, Action<Span<byte>> writeState)
    {
        var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write(Format);
        writer.Write(Ranges.Count);
        foreach (var (range, keys, bytes) in Ranges)
        {
            writer.Write(range.Incarnation.Value);
            writer.Write(range.Revision.Value);
            writer.Write(range.CompactRevision.Value);
            writer.Write(keys);
            writer.Write(bytes);
            Write(writer, range.Start);
            Write(writer, range.End);
            writer.Write(range.Lineage.Count);
            foreach (var ancestor in range.Lineage)
            {
                writer.Write(ancestor.Incarnation.Value);
                writer.Write(ancestor.UpTo.Value);
            }
        }

        writer.Write(stateBytes);
        var stateAt = (int)stream.Length;
        var encoded = new byte[stateAt + stateBytes + Catalog.Length];
        stream.GetBuffer().AsSpan(0, stateAt).CopyTo(encoded);
        writeState(encoded.AsSpan(stateAt, stateBytes));
        Catalog.Span.CopyTo(encoded.AsSpan(stateAt + stateBytes));
        return encoded;
    }

    /// <exception cref="InvalidDataException">The format is unknown although the checksum was correct, so a newer
    /// release wrote the state.</exception>
    /// <exception cref="EndOfStreamException">A length or count exceeds the content.</exception>
    public static GroupStoreState Decode(byte[] bytes)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes));
        var format = reader.ReadByte();
        if (format != Format)
            throw new InvalidDataException(
                $"the store's state has format {format}, which this release does not support");
        var ranges = new List<StoredRange>();
        for (var left = reader.ReadInt32(); left > 0; left--)
        {
            var (incarnation, revision, compacted) =
                (new RangeIncarnation(reader.ReadUInt64()), new Revision(reader.ReadUInt64()),
                new Revision(reader.ReadUInt64()));
            var (keys, liveBytes) = (reader.ReadInt64(), reader.ReadInt64());
            var (start, end) = (ReadBytes(reader), ReadBytes(reader));
            var lineage = new List<RangeAncestor>();
            for (var ancestors = reader.ReadInt32(); ancestors > 0;
                 ancestors--)
                lineage.Add(new RangeAncestor(new RangeIncarnation(reader.ReadUInt64()),
                    new Revision(reader.ReadUInt64())));
            ranges.Add(
                new StoredRange(new RangeDescription(incarnation, revision, compacted, start, end, lineage), keys,
                liveBytes));
        }

        var stateBytes = ReadLength(reader);
        var rest = bytes.AsMemory((int)reader.BaseStream.Position);
        return new GroupStoreState(ranges, rest[..stateBytes]) { Catalog = rest[stateBytes..] };
    }

    private static byte[] ReadBytes(BinaryReader reader) => reader.ReadBytes(ReadLength(reader));

    private static int ReadLength(BinaryReader reader)
    {
        var length = reader.ReadInt32();
        return length >= 0 && length <= reader.BaseStream.Length - reader.BaseStream.Position
            ? length : throw new EndOfStreamException();
    }

    private static void Write(BinaryWriter writer, ReadOnlyMemory<byte> bytes)
    {
        writer.Write(bytes.Length);
        writer.Write(bytes.Span);
    }
}

/// <summary>
/// A range at a checkpoint, with the number of its existing keys and the total size of those keys and their values.
/// Recovery must arrive at the same totals.
/// </summary>
internal readonly record struct StoredRange(RangeDescription Description, long Keys, long Bytes);
