using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Wal;

/// <summary>
/// The segment files that hold the live log, in order, and the free files that await reuse. A file is reused only when
/// a synced batch records a floor (the oldest needed segment) above the file's segment, because recovery requires the
/// segment until then.
/// </summary>
internal sealed class SegmentSet(IFileSystem fileSystem, WalOptions options) : IDisposable
{
    /// <summary>
    /// The Raft groups are asked to truncate their logs when the WAL comes within a margin of its target size. The
    /// margin is the target size divided by this number, or two segments if that is more. It leaves room for the writes
    /// that arrive until the WAL has shrunk.
    /// </summary>
    private const int MarginPart = 4;

    /// <summary>The live segments in order, with gaps only after a salvage. The last one is being written.</summary>
    private readonly List<SegmentFile> _live = [];
    private readonly List<SegmentFile> _free = [];
    private int _highestNumber;
    /// <summary>The segments below this id must be made obsolete, because one of them is corrupt.</summary>
    private volatile uint _retireBelow;
    /// <summary>
    /// The segments below this id should be freed for reuse, so that the log does not grow into the disk reserve.
    /// </summary>
    private uint _reuseBelow;
    /// <summary>The segments started in this round, and the fewest free files that any of them has left.</summary>
    private (int Segments, int FreeMin) _round = (0, int.MaxValue);

    public string Directory => options.Directory;
    public SegmentFile Current => _live[^1];
    private SegmentFile Oldest => _live[0];
    public bool IsEmpty => _live.Count == 0;
    public long LiveBytes { get; private set; }
    /// <summary>The id of the first segment in the newer half of the live segments.</summary>
    private uint Middle => _live[_live.Count / 2].Segment;

    /// <summary>
    /// The groups should truncate their logs so that they need no segment below this id. Zero if they may keep their
    /// logs.
    /// </summary>
    public uint ForgetBelow => Math.Max(IsNearTarget ? Middle : 0,
        Math.Max(_retireBelow, _reuseBelow) is var below && Oldest.Segment < below ? below : 0);

    /// <summary>
    /// Whether the current segment is being made obsolete because of corruption, so that no more batches may be written
    /// to it.
    /// </summary>
    public bool IsCurrentRetired => Current.Segment < _retireBelow;

    /// <summary>
    /// The target size is at least three segments: the current and the previous segment, which always exist, and one
    /// more.
    /// </summary>
    private long TargetBytes => Math.Max(options.TargetBytes, 3L * options.SegmentBytes);

    private bool IsNearTarget =>
        LiveBytes > Math.Max(2L * options.SegmentBytes,
            TargetBytes - Math.Max(2L * options.SegmentBytes, TargetBytes / MarginPart));

    public bool IsAtTarget => LiveBytes + options.SegmentBytes > TargetBytes;

    /// <summary>Whether the target size or the disk reserve forbids further growth.</summary>
    public bool IsOutOfSpace => IsAtTarget || Oldest.Segment < _reuseBelow;

    /// <summary>
    /// Whether another free file fits within the target. Reusing a file costs less I/O than creating one
    /// (docs/internals/formats/file-io.md).
    /// </summary>
    private bool HasRoomForFreeFile => LiveBytes + (_free.Count + 1L) * options.SegmentBytes <= TargetBytes;

    public void AddLive(SegmentFile file)
    {
        Invariant.That(file.Segment != 0 && (_live.Count == 0 || file.Segment == Current.Segment + 1
            || (file.IsSalvaged && file.Segment > Current.Segment)));
        _live.Add(file);
        LiveBytes += file.Length;
        _highestNumber = Math.Max(_highestNumber, file.Number);
    }

    public void AddFree(SegmentFile file)
    {
        _highestNumber = Math.Max(_highestNumber, file.Number);
        if (file.Length == options.SegmentBytes && !file.IsSalvaged && HasRoomForFreeFile) _free.Add(file);
        else Delete(file);
    }

    /// <summary>
    /// Returns the live files that were deleted or replaced from outside, newest first, and forgets such free files.
    /// </summary>
    public List<SegmentFile> FindDeleted()
    {
        foreach (SegmentFile free in _free.FindAll(IsDeleted))
        {
            _free.Remove(free);
            free.Dispose();
        }

        return [.. _live.Where(IsDeleted).Reverse()];

        bool IsDeleted(SegmentFile file) => !fileSystem.FileExists(file.File.Path) || file.File.IsReplaced;
    }

    /// <summary>Returns the free disk space, also while the directory is deleted and not yet restored.</summary>
    public long AvailableBytes()
    {
        try
        {
            return fileSystem.AvailableBytes(options.Directory);
        }
        catch (IOException) when (!fileSystem.DirectoryExists(options.Directory))
        {
            return fileSystem.AvailableBytes(Path.GetDirectoryName(options.Directory)!);
        }
    }

    /// <summary>Deletes all free files but one. Returns false if there was nothing to delete.</summary>
    public bool GiveBack() => DeleteFree(_free.Count - 1);

    private bool DeleteFree(int count)
    {
        if (count <= 0) return false;
        for (int i = _free.Count - count; i < _free.Count; i++) Delete(_free[i]);
        _free.RemoveRange(_free.Count - count, count);
        return true;
    }

    /// <summary>
    /// Deletes the free files that were not needed for a whole round, except one, because a restart reads every file. A
    /// round has as many segments as there are files, so it includes the largest size between two truncations.
    /// </summary>
    private void DeleteSurplus()
    {
        _round = (_round.Segments + 1, Math.Min(_round.FreeMin, _free.Count - 1));
        if (_round.Segments < _live.Count + _free.Count) return;
        DeleteFree(_round.FreeMin - 1);
        _round = (0, int.MaxValue);
    }

    /// <summary>
    /// Marks all current segments to be made obsolete. It has no effect while an earlier retirement is in progress.
    /// </summary>
    public void RetireAll()
    {
        if (Oldest.Segment >= _retireBelow) _retireBelow = Current.Segment + 1;
    }

    /// <summary>The oldest live segment with at least this id. Null if there is none.</summary>
    public SegmentFile? FirstFrom(uint segment) => _live.Find(file => file.Segment >= segment);

    public SegmentFile Find(uint segment)
    {
        int position = (int)Math.Min(segment - _live[0].Segment, _live.Count - 1);
        while (_live[position].Segment > segment) position--;
        SegmentFile file = _live[position];
        Invariant.That(file.Segment == segment);
        return file;
    }

    /// <summary>
    /// Removes and returns the oldest segments that have no readers and are older than the oldest needed segment (the
    /// floor) recorded in a synced batch. Returns null if there are none.
    /// </summary>
    public List<SegmentFile>? Release(uint durableFloor)
    {
        List<SegmentFile>? released = null;
        while (_live.Count > 1 && Oldest.Segment < durableFloor && Oldest.Readers == 0)
        {
            SegmentFile file = Oldest;
            _live.RemoveAt(0);
            LiveBytes -= file.Length;
            (released ??= []).Add(file);
        }
        return released;
    }

    /// <summary>
    /// Returns a file of at least this size for the next segment. It is either recycled, or newly created and synced
    /// with its directory.
    /// </summary>
    public SegmentFile TakeOrCreate(long bytesMin)
    {
        if (_live.Count > 1 && AvailableBytes() < options.ReserveBytes)
            _reuseBelow = Oldest.Segment + 1;
        DeleteSurplus();
        if (bytesMin <= options.SegmentBytes && _free.Count > 0)
        {
            SegmentFile recycled = _free[0];
            _free.RemoveAt(0);
            return recycled;
        }
        return MakeDurable(Allocate(LengthFor(bytesMin)));
    }

    /// <summary>
    /// An oversized file gets a length that a setting could yield. Otherwise a start with larger segments would take
    /// the full file for a truncated one.
    /// </summary>
    private long LengthFor(long bytesMin)
    {
        int unit = options.SegmentBytes % SegmentScan.SizeUnitBytes == 0 ? SegmentScan.SizeUnitBytes : 1;
        return Math.Max(options.SegmentBytes, (bytesMin + unit - 1) / unit * unit);
    }

    /// <summary>
    /// Whether the current file or a free file has unwritten space, in which the first writes would be slower.
    /// </summary>
    public bool HasFreshSpace => Fresh is not null;

    /// <summary>
    /// Fills a part of the unwritten space with zeros. Once none is left, it creates a spare file for the next segment
    /// if there is room.
    /// </summary>
    public void PrepareFreshSpace()
    {
        Fresh!.PrepareFreshSpace();
        if (!HasFreshSpace && _free.Count == 0 && HasRoomForFreeFile
            && AvailableBytes() >= options.ReserveBytes + options.SegmentBytes)
            CreateSpare();
    }

    /// <summary>Creates a spare file. It is not needed yet, so it is skipped if the disk has just filled up.</summary>
    private void CreateSpare()
    {
        SegmentFile spare;
        try
        {
            spare = Allocate(options.SegmentBytes);
        }
        catch (DiskFullException)
        {
            return;
        }
        _free.Add(MakeDurable(spare));
    }

    private IFile? Fresh =>
        Current.File.HasFreshSpace ? Current.File : _free.Find(static file => file.File.HasFreshSpace)?.File;

    /// <exception cref="DiskFullException">The disk is full. The partial file has been deleted.</exception>
    private SegmentFile Allocate(long length)
    {
        int number = ++_highestNumber;
        IFile file = CreateFile($"{options.Directory}/{SegmentFile.NameOf(number)}");
        try
        {
            file.Allocate(length);
        }
        catch (DiskFullException)
        {
            file.Dispose();
            fileSystem.DeleteFile(file.Path);
            throw;
        }
        return new SegmentFile(number, file, length);
    }

    private SegmentFile MakeDurable(SegmentFile created)
    {
        created.File.Sync();
        fileSystem.SyncDirectory(options.Directory);
        return created;
    }

    public void Dispose()
    {
        foreach (SegmentFile file in _live) file.Dispose();
        foreach (SegmentFile file in _free) file.Dispose();
    }

    /// <summary>
    /// Deletes a segment file. The deletion is not synced: if the file reappears after a crash, its segment is older
    /// than the oldest needed segment, so the file is deleted again.
    /// </summary>
    private IFile CreateFile(string path)
    {
        try
        {
            return fileSystem.Open(path, FileOpen.CreateNew);
        }
        catch (IOException) when (!fileSystem.DirectoryExists(options.Directory))
        {
            // The directory was deleted a moment ago. Failing here would prevent the restoration of its files.
            fileSystem.CreateDirectory(options.Directory);
            return fileSystem.Open(path, FileOpen.CreateNew);
        }
    }

    private void Delete(SegmentFile file)
    {
        file.Dispose();
        if (fileSystem.FileExists(file.File.Path)) fileSystem.DeleteFile(file.File.Path);
    }
}
