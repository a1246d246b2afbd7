using System.Buffers.Binary;
using System.Globalization;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using KvStore.Storage.Wal;

namespace KvStore.Storage.Engine;

/// <summary>
/// The files of a FASTER log, read without FASTER, which serves pages from memory and skips what it cannot parse. The
/// layout is documented in docs/internals/formats/engine.md.
/// </summary>
internal sealed class FasterLogFiles(IFileSystem fileSystem, string directory, FasterOptions options)
{
    public const string LogName = "hlog.log";
    private const string SegmentPrefix = LogName + ".";
    private const int FirstAddress = 64;
    private const int WordBytes = 8, StayAt = 8, RevisionAt = 16, SubAt = 24, LengthAt = 32, ValueAt = 36;
    private const ulong PreviousAddressMask = (1UL << 48) - 1;
    private const ulong TombstoneBit = 1UL << 55, ValidBit = 1UL << 56, SealedBit = 1UL << 57;

    /// <param name="isSkipped">FASTER's scans ignore the record, normally because another copy replaces it.</param>
    public delegate void Visitor(long address, in RecordId id, ReadOnlySpan<byte> record, bool isSkipped);

    public long PageEnd(long address) => (address / options.PageBytes + 1) * options.PageBytes;

    public bool IsPageStart(long address) => address == FirstAddress || address % options.PageBytes == 0;

    public CorruptFileException Corrupt(long address, string problem) =>
        new(PathOf(address), $"at offset {address % options.SegmentBytes}, {problem}");

    /// <summary>Checks the records between two record boundaries, and visits those with a correct checksum.</summary>
    /// <returns>False if the span holds only zeros.</returns>
    /// <exception cref="CorruptFileException">A record is corrupt.</exception>
    public bool Walk(long from, long to, Visitor visit)
    {
        using var buffer = new ReadBuffer();
        var hasData = false;
        for (; from < to; from = PageEnd(from))
        {
            var bytes = buffer.Take(Math.Min(to, PageEnd(from)) - from);
            using (var file = UncachedReads.Open(fileSystem, PathOf(from)))
                UncachedReads.Fill(file, bytes, from % options.SegmentBytes);
            hasData |= bytes.ContainsAnyExcept((byte)0);
            for (var at = 0; at < bytes.Length;) at += Check(from + at, bytes[at..], visit);
        }

        return hasData;
    }

    /// <summary>Checks a span that FASTER's scan has skipped, and collects the intact records in it.</summary>
    /// <exception cref="StoreDamagedException">The span was skipped because it is corrupt.</exception>
    public void CollectSkipped(long from, long to, List<(RecordId, byte[])> skipped)
    {
        try
        {
            Walk(from, to, (long _, in RecordId id, ReadOnlySpan<byte> record, bool _) =>
                skipped.Add((id, record.ToArray())));
        }
        catch (CorruptFileException corruption)
        {
            throw new StoreDamagedException(corruption.Path, corruption.Problem);
        }
    }

    /// <summary>Deletes the segments before the begin address of a durable checkpoint.</summary>
    public void DeleteBelow(long begin)
    {
        foreach (var name in fileSystem.List(directory))
        {
            if (!name.StartsWith(SegmentPrefix, StringComparison.Ordinal)
                || !long.TryParse(name.AsSpan(SegmentPrefix.Length), NumberStyles.None, CultureInfo.InvariantCulture,
                    out var number))
                continue;
            if ((number + 1) * options.SegmentBytes <= begin) fileSystem.DeleteFile($"{directory}/{name}");
        }
    }

    /// <returns>The distance to the next record.</returns>
    private int Check(long address, ReadOnlySpan<byte> bytes, Visitor visit)
    {
        // Zeros fill the end of a page, and space that a writer allocated and gave up.
        var header = BinaryPrimitives.ReadUInt64LittleEndian(bytes);
        if (header == 0) return WordBytes;
        var length = bytes.Length < ValueAt ? -1 : BinaryPrimitives.ReadInt32LittleEndian(bytes[LengthAt..]);
        if (length < 0 || length > bytes.Length - ValueAt)
            throw Corrupt(address, "the length of a record exceeds its page");
        var id = new RecordId(new Stay(BinaryPrimitives.ReadUInt64LittleEndian(bytes[StayAt..])),
            new Revision(BinaryPrimitives.ReadUInt64LittleEndian(bytes[RevisionAt..])),
            BinaryPrimitives.ReadUInt32LittleEndian(bytes[SubAt..]));
        var record = bytes.Slice(ValueAt, length);
        var isSkipped = (header & (ValidBit | SealedBit)) != ValidBit;
        var previous = (long)(header & PreviousAddressMask);
        if (!isSkipped && ((header & TombstoneBit) != 0 || previous >= address))
            throw Corrupt(address, $"the header of a record is invalid ({header:x16})");
        // A write that FASTER abandoned may be incomplete.
        if (IsIntact(record, id)) visit(address, id, record, isSkipped);
        else if (!isSkipped) throw Corrupt(address, $"the record of revision {id.Revision} fails its checksum");
        return (ValueAt + length + WordBytes - 1) & -WordBytes;
    }

    private static bool IsIntact(ReadOnlySpan<byte> record, in RecordId id)
    {
        try
        {
            StoredRecord.Parse(record, id);
            return true;
        }
        catch (RecordDamagedException)
        {
            return false;
        }
    }

    private string PathOf(long address) =>
        string.Create(CultureInfo.InvariantCulture, $"{directory}/{SegmentPrefix}{address / options.SegmentBytes}");
}
