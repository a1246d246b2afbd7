using System.Runtime.InteropServices;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using KvStore.Storage.Wal;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// Writes and verifies the temporary compressed copy of one finished log file, one page per step. The plain file is
/// only read (docs/internals/decisions/log-compression.md).
/// </summary>
/// <param name="reserveBytes">The disk space that must stay free.</param>
internal sealed class FileCompression(LogFileSet files, int number, ICompressibleLog log, long reserveBytes,
    CompressedFormat format) : IDisposable
{
    private const int SampledBlocks = 32;
    /// <summary>
    /// The distance between sampled blocks. It is odd, and unrelated to the page size, because the end of a page may be
    /// padding.
    /// </summary>
    private const int SampleStride = 2531;
    /// <summary>A file stays plain if its sample keeps more than this fraction of its size.</summary>
    private const double WorthwhileRatioMax = 7.0 / 8;
    /// <summary>Larger requests would fill the disk's queue, in which the syncs of the WAL wait too.</summary>
    private const int ReadBytesMax = 256 << 10;

    private readonly LogFileSizes _sizes = files.Sizes;
    private readonly string _path = files.TemporaryPathOf(number);
    private readonly BlockEncoder _encoder = new(format, files.Sizes);
    private readonly ReadBuffer _content = new(), _stored = new();
    private readonly List<long> _recordStarts = [];
    private readonly int[] _blockEnds = new int[files.Sizes.BlocksPerFile];
    private readonly uint[] _pageChecksums = new uint[files.Sizes.FileBytes / files.Sizes.PageBytes];
    private IFile? _temporary;
    /// <summary>The next page to write or to verify.</summary>
    private int _page;

    public enum Stage { Sampling, Writing, Verifying, Verified, NotWorthwhile }

    public int Number => number;

    public Stage Current { get; private set; }

    /// <summary>The length of the temporary file.</summary>
    public int StoredBytes { get; private set; }

    /// <returns>The amount of the log that the step has processed.</returns>
    /// <exception cref="CorruptFileException">The copy is corrupt if the stage is <see cref="Stage.Verifying"/>, and
    /// otherwise the plain file is.</exception>
    /// <exception cref="IOException">The copy cannot be written, for example for lack of space.</exception>
    public int Step()
    {
        if (Current == Stage.Sampling) return Sample();
        if (Current == Stage.Writing) WritePage();
        else VerifyPage();
        if (++_page == _pageChecksums.Length)
            (Current, _page) = (Current == Stage.Writing ? Stage.Verifying : Stage.Verified, 0);
        return _sizes.PageBytes;
    }

    /// <summary>Closes the temporary file, but does not delete it.</summary>
    public void Dispose()
    {
        _temporary?.Dispose();
        _encoder.Dispose();
        _content.Dispose();
        _stored.Dispose();
    }

    /// <summary>
    /// Decides whether the file is worth compressing, and if so trains its dictionary. Only the sample decides, so that
    /// a file that stays plain costs no more than its sample after each restart.
    /// </summary>
    private int Sample()
    {
        var (blocks, storedBytes) = (Math.Min(SampledBlocks, _sizes.BlocksPerFile), 0);
        var samples = _content.Take(blocks * _sizes.BlockBytes);
        var stored = _stored.Take(BlockEncoder.StoredBytesMax(_sizes));
        for (var i = 0; i < blocks; i++)
        {
            var address = _sizes.StartOf(number) + i * SampleStride % _sizes.BlocksPerFile * _sizes.BlockBytes;
            var block = samples.Slice(i * _sizes.BlockBytes, _sizes.BlockBytes);
            files.ReadUncached(address, block);
            storedBytes += _encoder.EncodeFrame(block, address, stored);
        }

        var ratio = (double)storedBytes / samples.Length;
        Current = ratio > WorthwhileRatioMax ? Stage.NotWorthwhile : Stage.Writing;
        if (Current == Stage.NotWorthwhile) return samples.Length;
        RequireSpace((long)(ratio * _sizes.FileBytes));
        _encoder.Train(samples);
        StoredBytes = CompressedFileHeader.LengthOf(format, _encoder.Dictionary.Length, _sizes);
        return samples.Length;
    }

    private void WritePage()
    {
        var address = _sizes.StartOf(number) + _page * _sizes.PageBytes;
        var page = _content.Take(_sizes.PageBytes);
        for (var at = 0; at < page.Length; at += ReadBytesMax)
            files.ReadUncached(address + at, page.Slice(at, Math.Min(ReadBytesMax, page.Length - at)));
        _recordStarts.Clear();
        log.VerifyPage(address, page, _recordStarts);
        _pageChecksums[_page] = Crc32C.Of(page);

        var (blocks, length) = (_sizes.PageBytes / _sizes.BlockBytes, 0);
        var stored = _stored.Take(blocks * BlockEncoder.StoredBytesMax(_sizes));
        var starts = CollectionsMarshal.AsSpan(_recordStarts);
        for (var (i, at) = (0, 0); i < blocks; i++, at += _sizes.BlockBytes)
        {
            var records = 0;
            while (records < starts.Length && starts[records] < address + at + _sizes.BlockBytes) records++;
            length += _encoder.Encode(page.Slice(at, _sizes.BlockBytes), address + at, starts[..records],
                stored[length..]);
            _blockEnds[_page * blocks + i] = StoredBytes + length;
            starts = starts[records..];
        }

        RequireSpace(length);
        _temporary ??= files.FileSystem.Open(_path, FileOpen.CreateNew);
        _temporary.WriteAt(stored[..length], StoredBytes);
        StoredBytes += length;
        if (_page == _pageChecksums.Length - 1)
            _temporary.WriteAt(CompressedFileHeader.Encode(format, _encoder.Dictionary, _blockEnds, number, _sizes), 0);
        // Syncing the whole file at once would delay the syncs of the WAL for much longer.
        _temporary.Sync();
    }

    private void VerifyPage()
    {
        using var copy = new CompressedLogFile(UncachedReads.Open(files.FileSystem, _path), number, _sizes);
        var page = _content.Take(_sizes.PageBytes);
        copy.TryRead(page, _page * _sizes.PageBytes, ReadMode.Uncached);
        if (Crc32C.Of(page) != _pageChecksums[_page])
            throw new CorruptFileException(_path, $"page {_page} differs from the original");
    }

    private void RequireSpace(long bytes)
    {
        if (files.FileSystem.AvailableBytes(files.Directory) - bytes < reserveBytes)
            throw new DiskFullException($"less than {reserveBytes + bytes} bytes are free");
    }
}
