using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using KvStore.Raft;
using KvStore.Storage;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Index.Stored;
using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using Microsoft.Extensions.Logging;

namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// An in-memory record store. A checkpoint appends the new records to the file DATA-n, where n is the generation. It
/// then writes MANIFEST with n, the length and checksum of DATA-n, and the caller's state. Bytes beyond that length
/// belong to an unfinished checkpoint and are truncated. After reclamation, the next checkpoint writes DATA-(n+1) and
/// deletes the old file. The product's own <c>StoredIndex</c> indexes the records, with a fixed number of records per
/// page and one file per generation. With compression, <see cref="CompressibleDataFiles"/> replaces DATA-n.
/// </summary>
internal sealed class MemoryRecordStore : IRecordStore
{
    private const string DataPrefix = "DATA-", ManifestFile = "MANIFEST";
    private const int RecordHeaderBytes = 24, ManifestHeaderBytes = 20;
    private const int RecordsPerPage = 64;
    private const long PagesPerGeneration = 1 << 24;
    private readonly StoredIndex _index;
    private readonly IFileSystem _fileSystem;
    private readonly string _directory;
    private readonly ILogger _logger;
    private readonly CompressionCounts? _compression;
    /// <summary>
    /// The log files of the current generation. Null if compression is off or no checkpoint exists yet.
    /// </summary>
    private CompressibleDataFiles? _dataFiles;
    /// <summary>Guards the records, and prevents a checkpoint and a reclaim step from running concurrently.</summary>
    private readonly Lock _lock = new();
    /// <summary>The records, in log order.</summary>
    private RecordTable _records = new();
    /// <summary>The records that fail their checksum. Each keeps its head, and is its own placeholder.</summary>
    private readonly HashSet<RecordId> _corrupt = [];
    /// <summary>
    /// How many of <see cref="_records"/> are in DATA, or -1 if DATA must be rewritten because reclamation has removed
    /// records.
    /// </summary>
    private int _stored;
    private int _steps;
    private ulong _generation;
    private long _dataBytes;
    private uint _dataChecksum;
    private Exception? _failure;
    private bool _disposed;

    public MemoryRecordStore(IFileSystem fileSystem, string directory, ILogger logger, CompressionCounts? compression)
    {
        (_fileSystem, _directory, _logger, _compression) = (fileSystem, directory, logger, compression);
        _index = new StoredIndex(fileSystem, directory, PagesPerGeneration, reserveBytes: 0, logger);
        fileSystem.CreateDirectory(directory);
        if (ChecksummedFile.Read(fileSystem, directory, ManifestFile) is { } manifest) Load(manifest);
        DeleteOutdated();
    }

    public byte[]? RecoveredState { get; private set; }

    /// <summary>
    /// Whether garbage collection passes (sweeps) start at a low garbage threshold and last for many checkpoints, so
    /// that crashes interrupt them.
    /// </summary>
    public bool SweepsSlowly { get; init; }

    public long ReclaimBytesMin => SweepsSlowly ? 1 << 10 : 4 << 20;

    public long LogStart { get; private set; }

    public long LogEnd { get; private set; }

    public long LogBytes => LogEnd - LogStart;

    public LogCompressor? Compressor => _dataFiles?.Compressor;

    public bool HasRebuiltIndex => _index.HasRebuiltBlocks;

    public bool MayHavePlaceholders { get; private set; }

    /// <summary>The ids and bytes of all records and pieces, including dead ones.</summary>
    public List<(RecordId Id, byte[] Record)> Records
    {
        get
        {
            lock (_lock)
                return [.. Enumerable.Range(0, _records.Count).Select(i => (_records.IdAt(i), _records.RecordAt(i)))];
        }
    }

    /// <summary>Flips a bit in the value of a record or a piece, or in its checksum if it has no value.</summary>
    /// <param name="id">The record.</param>
    /// <param name="bit">The number of the bit, modulo the number of bits.</param>
    public void Corrupt(RecordId id, int bit)
    {
        lock (_lock)
        {
            byte[] record = [.. _records.Find(id)!];
            var headBytes = StoredRecord.HeadBytesOf(record);
            var target = headBytes < record.Length ? record.AsSpan(headBytes) : record.AsSpan(0, sizeof(uint));
            target[bit / 8 % target.Length] ^= (byte)(1 << bit % 8);

            Replace(id, record);
            _corrupt.Add(id);
        }
    }

    /// <summary>Makes an intact record a placeholder, as the real engine does when it mends a corrupt one.</summary>
    public void Lose(RecordId id)
    {
        lock (_lock)
        {
            byte[] record = [.. _records.Find(id)!];
            foreach (ref var checksumByte in record.AsSpan(0, sizeof(uint))) checksumByte ^= byte.MaxValue;

            Replace(id, record);
            _corrupt.Add(id);
        }
    }

    public IReadOnlyList<LostRecord>? Mend(IsLive isNeeded, CancellationToken cancellation)
    {
        var corrupt = Records.FindAll(each => !StoredRecord.IsIntact(each.Record, each.Id));
        MayHavePlaceholders |= corrupt.Count > 0;
        return
        [
            .. corrupt.Where(each => isNeeded(each.Id, each.Record)).Select(each =>
                new LostRecord(each.Id, StoredRecord.ViewHead(each.Record).Key.ToArray(), each.Record.Length)),
        ];
    }

    private void Replace(in RecordId id, byte[] record)
    {
        _records.Replace(id, record);
        _stored = -1;
    }

    public void ScanRecovered(RecordScan onRecord)
    {
        _index.Read(PageOf(_generation, 0), PageOf(_generation, _records.Count), IndexPage,
            (long _, int _, in RecordId id, in RecordHead head, bool _) => onRecord(id, head));
        for (var i = _records.Count - _records.Count % RecordsPerPage; i < _records.Count; i++)
            onRecord(_records.IdAt(i), HeadAt(i));
    }

    public void CompleteRecovery()
    {
        if (_index.HasNewBlocks) _index.Commit(Name, PageOf(_generation, 0), PageOf(_generation, _records.Count));
    }

    public void Append(in RecordId id, ReadOnlySpan<byte> record)
    {
        if (_failure is not null)
            throw new IOException($"{_directory}: the store has failed: {_failure.Message}", _failure);
        lock (_lock)
        {
            if (_corrupt.Count > 0 && _corrupt.Remove(id) && _records.Find(id) is not null)
            {
                Replace(id, record.ToArray());
                (LogStart, LogEnd) = (LogStart + SpaceOf(record.Length), LogEnd + SpaceOf(record.Length));
                return;
            }

            if (_records.Find(id) is { } known)
            {
                Invariant.That(known.AsSpan().SequenceEqual(record), "a record is written once");
                return;
            }
            _records.Add(id, record.ToArray());
            LogEnd += SpaceOf(record.Length);
        }
    }

    public bool TryRead(in RecordId id, out byte[] record)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        byte[]? found;
        lock (_lock) found = _records.Find(id);
        record = found ?? [];
        return found is not null;
    }

    public ValueTask<byte[]?> ReadAsync(RecordId id) => new(TryRead(id, out var record) ? record : null);

    public void ReadMany(ReadOnlySpan<RecordId> ids, Span<byte[]?> records)
    {
        for (var i = 0; i < ids.Length; i++) records[i] = TryRead(ids[i], out var record) ? record : null;
    }

    public ValueTask ReadManyAsync(ReadOnlyMemory<RecordId> ids, Memory<byte[]?> records)
    {
        ReadMany(ids.Span, records.Span);
        return default;
    }

    public bool BeginCheckpoint(ReadOnlyMemory<byte> state, Action<Exception?> completed)
    {
        Exception? failure = _failure;
        if (failure is null)
        {
            try
            {
                lock (_lock) Store(state.Span);
            }
            catch (DiskFullException full)
            {
                // A full disk does not fail the store permanently, because the old checkpoint is intact and the next
                // checkpoint continues from it.
                failure = full;
            }
            catch (IOException e)
            {
                failure = _failure = e;
            }
        }

        completed(failure);
        return true;
    }

    /// <summary>
    /// Removes the oldest records, and moves the live records among them to the end of the log. Every third step
    /// reports that it has emptied a file, which makes the caller request a checkpoint.
    /// </summary>
    public ReclaimStep? Reclaim(long until, IsLive isLive)
    {
        lock (_lock)
        {
            if (_disposed || (++_steps % 3 == 0 && SweepsSlowly)) return null;
            var (passed, start, dropped, live) = (0, LogStart, 0L, new List<int>());
            for (; start < until && passed <= _records.Count / (SweepsSlowly ? 16 : 4); passed++)
            {
                var space = SpaceOf(_records.RecordAt(passed).Length);
                if (isLive(_records.IdAt(passed), _records.RecordAt(passed))) live.Add(passed);
                else dropped += space;
                start += space;
            }

            var moved = new RecordTable();
            foreach (var place in Enumerable.Range(passed, _records.Count - passed).Concat(live))
                moved.Add(_records.IdAt(place), _records.RecordAt(place));
            (_records, _stored, LogEnd, LogStart) = (moved, -1, LogEnd + start - LogStart - dropped, start);
            return new ReclaimStep(dropped, HasEmptiedFile: _steps % 3 == 2);
        }
    }

    /// <summary>
    /// Returns the space that FASTER would need for a record. The product estimates the amount of garbage from these
    /// sizes.
    /// </summary>
    private static int SpaceOf(int recordBytes) => recordBytes + 40;

    public void Dispose()
    {
        _disposed = true;
        _dataFiles?.Dispose();
    }

    // The scrub holds the same lock as checkpoints, so it never sees files while they change.
    public IScrubTarget ScrubCheckpoint() => new CheckpointScrub(Verify, () => this, () => _disposed);

    private long Verify()
    {
        lock (_lock)
        {
            if (!_fileSystem.FileExists($"{_directory}/{ManifestFile}") && _dataBytes == 0) return 0;
            var manifest = ChecksummedFile.Verify(_fileSystem, $"{_directory}/{ManifestFile}");
            var data = _dataFiles?.Read(_dataBytes) ?? UncachedReads.ReadAll(_fileSystem, PathOf(_generation));
            if (data.Length < _dataBytes || Crc32C.Of(data.AsSpan(0, (int)_dataBytes)) != _dataChecksum)
                throw new CorruptFileException(PathOf(_generation), "the checksum does not match");
            return manifest.Length + data.Length;
        }
    }

    private void Store(ReadOnlySpan<byte> state)
    {
        // The file that the manifest names is only appended to, so the old checkpoint stays valid until the new
        // manifest is durable.
        var isAnew = _stored < 0;
        var (generation, from, bytes, checksum) = isAnew
            ? (_generation + 1, 0, 0L, 0u) : (_generation, _stored, _dataBytes, _dataChecksum);
        var files = _compression is null ? null : (isAnew ? null : _dataFiles) ?? OpenDataFiles(generation);
        byte[] written = [];
        var length = BytesFrom(from);
        // The buffer is pooled, because arrays of this size are expensive to collect.
        var buffer = ArrayPool<byte>.Shared.Rent(length);
        try
        {
            var content = buffer.AsSpan(0, length);
            CopyFrom(from, content);
            if (files is not null)
            {
                files.Write(written = content.ToArray());
            }
            else
            {
                using var file = _fileSystem.Open(PathOf(generation), FileOpen.OpenOrCreate);
                file.Truncate(bytes);
                file.WriteAt(content, bytes);
                file.Sync();
            }

            _fileSystem.SyncDirectory(_directory);
            (bytes, checksum) = (bytes + length, Crc32C.Append(checksum, content));
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }

        for (var page = PageOf(generation, from); page < PageOf(generation, _records.Count); page++)
        {
            using var block = new IndexBlockWriter();
            IndexPage(page, block);
            _index.Add(page, block.Block);
        }

        var name = NameOf(generation, bytes, checksum);
        var hasChanged = name != Name;
        if (hasChanged) _index.Commit(name, PageOf(generation, 0), PageOf(generation, _records.Count));
        WriteManifest(generation, bytes, checksum, state);
        (_generation, _stored, _dataBytes, _dataChecksum) = (generation, _records.Count, bytes, checksum);
        if (files != _dataFiles) _dataFiles?.Dispose();
        (_dataFiles = files)?.Commit(written);
        if (hasChanged) DeleteOutdated();
    }

    private CompressibleDataFiles OpenDataFiles(ulong generation) =>
        new(_fileSystem, _directory, Path.GetFileName(PathOf(generation)), _logger);

    /// <summary>
    /// The name of the last checkpoint, which identifies its records by generation, length and checksum.
    /// </summary>
    private string Name => NameOf(_generation, _dataBytes, _dataChecksum);

    private static string NameOf(ulong generation, long bytes, uint checksum) =>
        string.Create(CultureInfo.InvariantCulture, $"{generation}-{bytes}-{checksum:x8}");

    private static long PageOf(ulong generation, int place) =>
        (long)generation * PagesPerGeneration + place / RecordsPerPage;

    private void IndexPage(long page, IndexBlockWriter block)
    {
        var first = (int)(page % PagesPerGeneration) * RecordsPerPage;
        for (var i = 0; i < RecordsPerPage; i++)
            block.Add(i, _records.IdAt(first + i), HeadAt(first + i), isAbandoned: false);
    }

    private RecordHead HeadAt(int place) => RecordHead.Of(_corrupt.Contains(_records.IdAt(place))
        ? StoredRecord.ViewHead(_records.RecordAt(place))
        : StoredRecord.Parse(_records.RecordAt(place), _records.IdAt(place)));

    private int BytesFrom(int from)
    {
        var bytes = 0;
        for (var i = from; i < _records.Count;
             i++)
            bytes = checked(bytes + RecordHeaderBytes + _records.RecordAt(i).Length);
        return bytes;
    }

    private void CopyFrom(int from, Span<byte> into)
    {
        for (var i = from; i < _records.Count; i++)
        {
            var (id, record) = (_records.IdAt(i), _records.RecordAt(i));
            BinaryPrimitives.WriteUInt64LittleEndian(into, id.Incarnation.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(into[8..], id.Revision.Value);
            BinaryPrimitives.WriteUInt32LittleEndian(into[16..], id.Sub);
            BinaryPrimitives.WriteInt32LittleEndian(into[20..], record.Length);
            record.CopyTo(into[RecordHeaderBytes..]);
            into = into[(RecordHeaderBytes + record.Length)..];
        }
    }

    private string PathOf(ulong generation) =>
        string.Create(CultureInfo.InvariantCulture, $"{_directory}/{DataPrefix}{generation}");

    private void DeleteOutdated()
    {
        _index.DeleteOutdated(Name, PageOf(_generation, 0));
        foreach (var name in _fileSystem.List(_directory))
            if (name.StartsWith(DataPrefix, StringComparison.Ordinal)
                && $"{_directory}/{name.Split('.')[0]}" != PathOf(_generation))
                _fileSystem.DeleteFile($"{_directory}/{name}");
    }

    private void WriteManifest(ulong generation, long bytes, uint checksum, ReadOnlySpan<byte> state)
    {
        var manifest = new byte[ManifestHeaderBytes + state.Length];
        BinaryPrimitives.WriteInt64LittleEndian(manifest, bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(manifest.AsSpan(8), generation);
        BinaryPrimitives.WriteUInt32LittleEndian(manifest.AsSpan(16), checksum);
        state.CopyTo(manifest.AsSpan(ManifestHeaderBytes));
        ChecksummedFile.Write(_fileSystem, _directory, ManifestFile, manifest);
    }

    private void Load(byte[] manifest)
    {
        _dataBytes = BinaryPrimitives.ReadInt64LittleEndian(manifest);
        _generation = BinaryPrimitives.ReadUInt64LittleEndian(manifest.AsSpan(8));
        _dataChecksum = BinaryPrimitives.ReadUInt32LittleEndian(manifest.AsSpan(16));
        RecoveredState = manifest[ManifestHeaderBytes..];
        var path = PathOf(_generation);
        if (_compression is null && !_fileSystem.FileExists(path))
            throw new StoreCorruptException(path, "the file is missing");
        var buffer = ArrayPool<byte>.Shared.Rent(checked((int)_dataBytes));
        try
        {
            var data = buffer.AsSpan(0, (int)_dataBytes);
            if (_compression is not null)
            {
                ReadDataFiles(data, _compression);
            }
            else
            {
                using var file = _fileSystem.Open(path, FileOpen.ReadOnly);
                if (file.ReadAt(data, 0) != data.Length)
                    throw new StoreCorruptException(path, $"the file is shorter than {data.Length} bytes");
            }

            if (Crc32C.Of(data) != _dataChecksum) throw new StoreCorruptException(path, "the checksum does not match");
            Load(data);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }

        _stored = _records.Count;
        MayHavePlaceholders = _corrupt.Count > 0;
        _index.Load(Name);
    }

    private void ReadDataFiles(Span<byte> data, CompressionCounts counts)
    {
        _dataFiles = OpenDataFiles(_generation);
        try
        {
            _dataFiles.Read(data.Length).CopyTo(data);
        }
        catch (CorruptFileException corruption)
        {
            throw new StoreCorruptException(corruption.Path, corruption.Problem);
        }

        _dataFiles.Commit(data);
        counts.RecoveredFiles += _dataFiles.CompressedFiles;
    }

    private void Load(ReadOnlySpan<byte> data)
    {
        while (!data.IsEmpty)
        {
            var id = new RecordId(new RangeIncarnation(BinaryPrimitives.ReadUInt64LittleEndian(data)),
                new Revision(BinaryPrimitives.ReadUInt64LittleEndian(data[8..])),
                BinaryPrimitives.ReadUInt32LittleEndian(data[16..]));
            var length = BinaryPrimitives.ReadInt32LittleEndian(data[20..]);
            _records.Add(id, data.Slice(RecordHeaderBytes, length).ToArray());
            if (!StoredRecord.IsIntact(_records.RecordAt(_records.Count - 1), id)) _corrupt.Add(id);
            LogEnd += SpaceOf(length);
            data = data[(RecordHeaderBytes + length)..];
        }
    }
}
