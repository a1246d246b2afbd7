using System.Globalization;
using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using Microsoft.Extensions.Logging;

namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// Stores the data of a <see cref="MemoryRecordStore"/> in tiny log files, which the product's own code writes,
/// compresses, reads and cleans up. An instance holds one generation, and replaces the store's file DATA-n.
/// </summary>
internal sealed class CompressibleDataFiles : ICompressibleLog, IDisposable
{
    private const long ReserveBytes = 64 << 10;
    /// <summary>
    /// A nominal record size. The store reads whole files, so compression frames need not end at real record
    /// boundaries.
    /// </summary>
    private const int RecordBytes = 72;
    private static readonly LogFileSizes Sizes =
        new(FileBytes: 4096, PageBytes: 2048, BlockBytes: 512, FrameBytes: 160);

    private readonly LogFileSet _files;
    /// <summary>The data that a durable checkpoint covers.</summary>
    private readonly List<byte> _committed = [];

    public CompressibleDataFiles(IFileSystem fileSystem, string directory, string name, ILogger logger)
    {
        _files = new LogFileSet(fileSystem, directory, name, Sizes);
        Compressor = new LogCompressor(_files, this, ReserveBytes, logger);
    }

    public LogCompressor Compressor { get; }

    public int CompressedFiles => Enumerable.Range(0, Sizes.FileOf(LogEnd)).Count(_files.IsCompressed);

    public long LogStart => 0;

    public long LogEnd => _committed.Count;

    public long FinishedEnd => _committed.Count;

    /// <summary>Appends the content after the committed data, and syncs it.</summary>
    public void Write(ReadOnlySpan<byte> content)
    {
        for (var address = LogEnd; !content.IsEmpty;)
        {
            var length = (int)Math.Min(content.Length, Sizes.FileBytes - address % Sizes.FileBytes);
            _files.Write(Sizes.FileOf(address), content[..length], address % Sizes.FileBytes, pace: null);
            content = content[length..];
            address += length;
        }
    }

    /// <summary>Adds content to the committed data, after a manifest that covers it has become durable.</summary>
    public void Commit(ReadOnlySpan<byte> content) => _committed.AddRange(content);

    /// <exception cref="CorruptFileException">A file is missing or corrupt.</exception>
    public byte[] Read(long length)
    {
        var data = new byte[length];
        for (var at = 0; at < length; at += Sizes.FileBytes)
            _files.ReadUncached(at, data.AsSpan(at, Math.Min(Sizes.FileBytes, data.Length - at)));
        return data;
    }

    public void VerifyPage(long address, ReadOnlySpan<byte> page, List<long> recordStarts)
    {
        if (!page.SequenceEqual([.. _committed.Slice((int)address, page.Length)]))
            throw new CorruptFileException(_files.PathOf(Sizes.FileOf(address)),
                string.Create(CultureInfo.InvariantCulture, $"the page at address {address} has changed"));
        for (var at = 0; at < page.Length; at += RecordBytes) recordStarts.Add(address + at);
    }

    public void Dispose()
    {
        Compressor.Dispose();
        _files.Dispose();
    }
}
