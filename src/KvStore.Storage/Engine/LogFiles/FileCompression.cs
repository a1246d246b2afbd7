using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using KvStore.Storage.Wal;
using ZstdSharp;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// Writes and verifies the temporary compressed copy of one finished log file, one page per step. The plain file is
/// only read (docs/internals/decisions/log-compression.md).
/// </summary>
/// <param name="reserveBytes">The disk space that must stay free.</param>
internal sealed class FileCompression(LogFileSet files, int number, ICompressibleLog log, long reserveBytes)
    : IDisposable
{
    private const int SampledFrames = 32;
    /// <summary>
    /// The distance between sampled frames. It is odd, and unrelated to the page size, because the end of a page may be
    /// padding.
    /// </summary>
    private const int SampleStride = 2531;
    /// <summary>A file stays plain if its sample keeps more than this fraction of its size.</summary>
    private const double WorthwhileRatioMax = 7.0 / 8;
    /// <summary>Larger requests would fill the disk's queue, in which the syncs of the WAL wait too.</summary>
    private const int ReadBytesMax = 256 << 10;

    private readonly LogFileSizes _sizes = files.Sizes;
    private readonly string _path = files.TemporaryPathOf(number);
    private readonly Compressor _compressor = new(CompressedLogFormat.Level);
    private readonly ReadBuffer _content = new(), _stored = new();
    private readonly int[] _frameEnds = new int[files.Sizes.FramesPerFile];
    private readonly uint[] _pageChecksums = new uint[files.Sizes.FileBytes / files.Sizes.PageBytes];
    private IFile? _temporary;
    /// <summary>The next page to write or to verify.</summary>
    private int _page;

    public enum Stage { Sampling, Writing, Verifying, Verified, NotWorthwhile }

    public int Number => number;

    public Stage Current { get; private set; }

    /// <summary>The length of the temporary file.</summary>
    public int StoredBytes { get; private set; } = CompressedLogFormat.TableBytes(files.Sizes);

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
        _compressor.Dispose();
        _content.Dispose();
        _stored.Dispose();
    }

    /// <summary>
    /// Decides whether the file is worth compressing. Only the sample decides, so that a file that stays plain costs no
    /// more than its sample after each restart.
    /// </summary>
    private int Sample()
    {
        var (frames, storedBytes) = (Math.Min(SampledFrames, _sizes.FramesPerFile), 0);
        var content = _content.Take(_sizes.FrameBytes);
        var stored = _stored.Take(CompressedLogFormat.StoredFrameBytesMax(_sizes));
        for (var i = 0; i < frames; i++)
        {
            var address = _sizes.StartOf(number) + i * SampleStride % _sizes.FramesPerFile * _sizes.FrameBytes;
            files.ReadUncached(address, content);
            storedBytes += CompressedLogFormat.EncodeFrame(_compressor, content, address, stored);
        }

        var ratio = (double)storedBytes / (frames * _sizes.FrameBytes);
        Current = ratio > WorthwhileRatioMax ? Stage.NotWorthwhile : Stage.Writing;
        if (Current == Stage.Writing) RequireSpace((long)(ratio * _sizes.FileBytes));
        return frames * _sizes.FrameBytes;
    }

    private void WritePage()
    {
        var address = _sizes.StartOf(number) + _page * _sizes.PageBytes;
        var page = _content.Take(_sizes.PageBytes);
        for (var at = 0; at < page.Length; at += ReadBytesMax)
            files.ReadUncached(address + at, page.Slice(at, Math.Min(ReadBytesMax, page.Length - at)));
        log.VerifyPage(address, page);
        _pageChecksums[_page] = Crc32C.Of(page);

        var (frames, length) = (_sizes.PageBytes / _sizes.FrameBytes, 0);
        var stored = _stored.Take(frames * CompressedLogFormat.StoredFrameBytesMax(_sizes));
        for (var (i, at) = (0, 0); i < frames; i++, at += _sizes.FrameBytes)
        {
            length += CompressedLogFormat.EncodeFrame(_compressor, page.Slice(at, _sizes.FrameBytes), address + at,
                stored[length..]);
            _frameEnds[_page * frames + i] = StoredBytes + length;
        }

        RequireSpace(length);
        _temporary ??= files.FileSystem.Open(_path, FileOpen.CreateNew);
        _temporary.WriteAt(stored[..length], StoredBytes);
        StoredBytes += length;
        if (_page == _pageChecksums.Length - 1)
            _temporary.WriteAt(CompressedLogFormat.EncodeTable(_frameEnds, number, _sizes), 0);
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
