namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Encodes the list of index pages that belong to one checkpoint (docs/internals/formats/engine.md). The list is stored
/// after the checkpoint's state. Releases up to 0.3.0 ignore it there, and do not copy it into their own checkpoints.
/// </summary>
internal static class PageCatalog
{
    private const byte Format = 1;

    /// <summary>
    /// Encodes the list of the current runs (immutable sequences of sorted index pages), and marks them as saved. The
    /// result is empty if no range has pages.
    /// </summary>
    public static byte[] Capture(int pageBytes, IReadOnlyList<(RangeIncarnation Incarnation, PagedKeys Paged)> ranges)
    {
        if (ranges.Count == 0) return [];
        var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write(Format);
        writer.Write(pageBytes);
        writer.Write(ranges.Count);
        foreach (var (incarnation, paged) in ranges)
        {
            writer.Write(incarnation.Value);
            writer.Write(paged.File.Number);
            writer.Write(paged.Settled.Value);
            writer.Write(paged.Partitions.Length);
            foreach (var partition in paged.Partitions) Capture(partition, writer);
        }
        return stream.ToArray();
    }

    /// <summary>Returns null if the catalog is malformed, or has another format or page size.</summary>
    public static List<SavedPages>? Decode(int pageBytes, ReadOnlyMemory<byte> catalog)
    {
        List<SavedPages> ranges = [];
        if (catalog.IsEmpty) return ranges;
        using var reader = new BinaryReader(new MemoryStream(catalog.ToArray()));
        try
        {
            if (reader.ReadByte() != Format || reader.ReadInt32() != pageBytes) return null;
            for (int left = ReadCount(reader); left > 0; left--)
            {
                ranges.Add(new SavedPages(new RangeIncarnation(reader.ReadUInt64()), reader.ReadInt64(),
                    new Revision(reader.ReadUInt64()), []));
                for (int partitions = ReadCount(reader); partitions > 0; partitions--)
                    ranges[^1].Partitions.Add(ReadPartition(reader));
            }
        }
        catch (EndOfStreamException)
        {
            return null;
        }
        return ranges.All(IsWellFormed) && ranges.DistinctBy(range => range.Incarnation).Count() == ranges.Count
            ? ranges : null;
    }

    private static void Capture(Partition partition, BinaryWriter writer)
    {
        writer.Write(partition.Low.Length);
        writer.Write(partition.Low);
        writer.Write(partition.Keys);
        writer.Write(partition.Bytes);
        writer.Write(partition.Runs!.Length);
        foreach (var run in partition.Runs)
        {
            run.IsSaved = true;
            writer.Write(run.Location.First);
            writer.Write(run.Location.Pages);
            writer.Write(run.Location.Entries);
            writer.Write(run.Location.SummaryBytes);
            writer.Write(run.Location.SummaryChecksum);
        }
    }

    private static SavedPages.Part ReadPartition(BinaryReader reader)
    {
        var part = new SavedPages.Part(reader.ReadBytes(ReadCount(reader)), reader.ReadInt64(), reader.ReadInt64(),
            new RunLocation[ReadCount(reader)]);
        for (int i = 0; i < part.Runs.Length; i++)
            part.Runs[i] = new RunLocation(reader.ReadInt32(), reader.ReadInt32(), reader.ReadInt32(),
                reader.ReadInt32(), reader.ReadUInt32());
        return part;
    }

    private static int ReadCount(BinaryReader reader) =>
        reader.ReadInt32() is >= 0 and var count && count <= reader.BaseStream.Length - reader.BaseStream.Position
            ? count : throw new EndOfStreamException();

    private static bool IsWellFormed(SavedPages range) =>
        range is { File: >= 0 and < int.MaxValue, Partitions: [{ Low: [] }, ..] }
        && range.Partitions.Zip(range.Partitions.Skip(1))
            .All(pair => pair.First.Low.AsSpan().SequenceCompareTo(pair.Second.Low) < 0)
        && range.Partitions.SelectMany(partition => partition.Runs).All(run => run is { Pages: > 0, Entries: > 0 }
            && run.SummaryBytes >= KeyFilter.BytesFor(run.Entries) + (long)run.Pages * Run.SummaryBytesPerPage);
}
