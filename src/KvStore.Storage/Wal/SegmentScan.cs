using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Wal;

/// <summary>
/// The result of scanning one segment file: the intact batches at its start, and any valid batch header after them.
/// </summary>
internal sealed class SegmentScan
{
    /// <summary>The size of a segment is configured in this unit.</summary>
    public const int SizeUnitBytes = 1 << 20;

    /// <summary>Whether the file ends within the batch that follows the intact ones.</summary>
    private bool _endsWithinBatch;

    private List<long> _unreadableBlocks = [];

    private SegmentScan(int number, string path, long length)
    {
        Number = number;
        Path = path;
        Length = length;
    }

    public int Number { get; }
    public string Path { get; }
    public long Length { get; }
    /// <summary>
    /// The intact batches with consecutive sequence numbers from offset 0. Empty if the file does not start with an
    /// intact batch. After <see cref="Salvage"/>, all intact batches of the file's newest segment.
    /// </summary>
    public List<BatchDescriptor> Batches { get; } = [];
    /// <summary>The offset at which the intact batches end.</summary>
    public long End => Batches.Count == 0 ? 0 : Batches[^1].End;
    public ulong Segment => Batches.Count == 0 ? 0 : Batches[0].Header.Segment;
    public ulong FirstSequence => Batches[0].Header.Sequence;
    public ulong LastSequence => Batches[^1].Header.Sequence;
    /// <summary>
    /// The highest sequence number of any valid batch header after <see cref="End"/>, or 0 if there is none. Such a
    /// header proves that all earlier batches were synced, even if its own batch is torn.
    /// </summary>
    public ulong EvidenceSequence { get; private set; }
    public long EvidenceOffset { get; private set; }

    /// <summary>
    /// Whether a truncation may have removed batches. A file has its full length on disk before its first batch is
    /// written, so no crash makes it end within a batch. A file that ends with an intact batch is either full or
    /// truncated, and it is full only if some setting yields its length.
    /// </summary>
    /// <param name="segmentBytes">The configured size of a segment, or 0 if it is unknown.</param>
    public bool IsTruncated(int segmentBytes) => Length == End
        ? Length < segmentBytes && segmentBytes % SizeUnitBytes == 0 && Length % SizeUnitBytes != 0
        : _endsWithinBatch || Length - End < WalFormat.BlockBytes;

    /// <summary>Whether the intact batches cover the file from its start to <see cref="End"/>.</summary>
    public bool IsContiguous => Batches.Sum(batch => (long)batch.Header.TotalBytes) == End;

    public bool HasReadErrors => _unreadableBlocks.Count > 0;

    /// <summary>Whether a read error may hide a complete batch after the intact ones.</summary>
    public bool IsEndUnreadable => _unreadableBlocks.Contains(End)
        || (EvidenceSequence > LastSequence && _unreadableBlocks.Exists(offset => offset > End));

    /// <summary>Returns the segment id in the file's first header, or 0 if that header is invalid.</summary>
    public static ulong PeekSegment(IFile file, ulong walId)
    {
        Span<byte> block = stackalloc byte[WalFormat.BlockBytes];
        return BatchHeader.TryRead(ReadStart(file, block), WalFormat.SeedOf(walId), out BatchHeader header)
            ? header.Segment : 0;
    }

    /// <summary>Reads the whole file, and leaves its content in the buffer.</summary>
    public static SegmentScan Read(IFile file, int number, ulong walId, ReadBuffer buffer)
    {
        SegmentScan scan = new(number, file.Path, file.Length);
        Span<byte> content = ReadStart(file, buffer.Take(scan.Length));
        uint seed = WalFormat.SeedOf(walId);
        scan.RefuseForeign(content, walId);
        scan.ReadBatches(content, seed);
        scan.SearchBehind(content, seed);
        return scan;
    }

    /// <summary>Like <see cref="Read"/>, but continues after corrupt or unreadable blocks.</summary>
    public static SegmentScan Salvage(IFile file, int number, ulong walId, ReadBuffer buffer)
    {
        SegmentScan scan = new(number, file.Path, file.Length);
        Span<byte> content = buffer.Take(scan.Length);
        scan._unreadableBlocks = TolerantReads.ReadAll(file, content);
        uint seed = WalFormat.SeedOf(walId);
        scan.RefuseForeign(content, walId);
        scan.CollectBatches(content, seed);
        scan.SearchBehind(content, seed);
        return scan;
    }

    private static Span<byte> ReadStart(IFile file, Span<byte> room)
    {
        try
        {
            return room[..file.ReadAt(room, 0)];
        }
        catch (IOException failure)
        {
            throw WalCorruptionException.Of($"The WAL cannot be read: {failure.Message}", file.Path, 0);
        }
    }

    private void CollectBatches(ReadOnlySpan<byte> content, uint seed)
    {
        for (long offset = 0; offset < content.Length; offset = Math.Max(End, offset + WalFormat.BlockBytes))
        {
            ReadOnlySpan<byte> at = content[(int)offset..];
            if (!BatchHeader.TryRead(at, seed, out BatchHeader header) || header.Block != offset / WalFormat.BlockBytes
                || header.Segment < Segment)
                continue;
            _endsWithinBatch = header.TotalBytes > at.Length;
            if (!header.BodyMatches(at, seed)) continue;

            // If the first writes to a recycled file were lost, it begins with batches of its previous segment.
            if (header.Segment > Segment) Batches.Clear();
            Batches.Add(new BatchDescriptor(header, offset));
        }
    }

    private void RefuseForeign(ReadOnlySpan<byte> content, ulong walId)
    {
        if (!BatchHeader.TryReadOwner(content, out ulong owner, out ushort version)) return;
        if (owner != walId)
            throw new WalCorruptionException(
                $"'{Path}' belongs to the WAL {owner:x16}, not to {walId:x16}: the files of two nodes were mixed. To "
                + $"repair the node, start it with an empty data directory and run {WalFormat.RepairCommand}", Path, 0);
        if (version is 0 or > WalFormat.Version)
            throw new WalCorruptionException(
                $"'{Path}' has WAL format version {version}; this release reads versions up to {WalFormat.Version}",
                Path, 0);
    }

    private void ReadBatches(ReadOnlySpan<byte> content, uint seed)
    {
        while (End < content.Length)
        {
            ReadOnlySpan<byte> at = content[(int)End..];
            if (!BatchHeader.TryRead(at, seed, out BatchHeader header) || header.Block != End / WalFormat.BlockBytes)
                return;
            if (Batches.Count > 0 && (header.Segment != Segment || header.Sequence != LastSequence + 1)) return;
            _endsWithinBatch = header.TotalBytes > at.Length;
            if (!header.BodyMatches(at, seed)) return;
            Batches.Add(new BatchDescriptor(header, End));
        }
    }

    private void SearchBehind(ReadOnlySpan<byte> content, uint seed)
    {
        for (long offset = End; offset + WalFormat.BlockBytes <= content.Length; offset += WalFormat.BlockBytes)
        {
            if (!BatchHeader.TryRead(content[(int)offset..], seed, out BatchHeader header)
                || header.Block != offset / WalFormat.BlockBytes)
                continue;
            if (header.Sequence <= EvidenceSequence) continue;
            EvidenceSequence = header.Sequence;
            EvidenceOffset = offset;
        }
    }
}
