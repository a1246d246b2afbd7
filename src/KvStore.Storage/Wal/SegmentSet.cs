using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Wal;

/// <summary>
/// The segment files: those that hold the live log, in order, and those that wait for reuse. A file is reused only when
/// its segment lies below a floor that a synced batch states: until then recovery would ask for it.
/// </summary>
internal sealed class SegmentSet(IFileSystem fileSystem, WalOptions options) : IDisposable
{
    /// <summary>
    /// Of the target, or two segments if that is more: what is written until the log has become smaller.
    /// </summary>
    private const int MarginPart = 4;

    /// <summary>Live segments, ascending and without a hole; the last is being written.</summary>
    private readonly List<SegmentFile> _live = [];
    private readonly List<SegmentFile> _free = [];
    private int _highestNumber;
    /// <summary>The segments below this one are to become obsolete, because one of them is corrupt.</summary>
    private volatile uint _retireBelow;
    /// <summary>The segments below this one are to be reused, so that the log does not grow into the reserve.</summary>
    private uint _reuseBelow;

    public SegmentFile Current => _live[^1];
    private SegmentFile Oldest => _live[0];
    public bool IsEmpty => _live.Count == 0;
    public long LiveBytes { get; private set; }
    /// <summary>The first segment of the newer half.</summary>
    private uint Middle => _live[_live.Count / 2].Segment;

    /// <summary>The groups should stop needing the segments below this one. Zero if they may keep their logs.</summary>
    public uint ForgetBelow => Math.Max(IsNearTarget ? Middle : 0,
        Math.Max(_retireBelow, _reuseBelow) is var below && Oldest.Segment < below ? below : 0);

    /// <summary>No more batches may be written to the current segment.</summary>
    public bool IsCurrentRetired => Current.Segment < _retireBelow;

    /// <summary>Two segments are always there, the one that is written and the one before it; then one more.</summary>
    private long TargetBytes => Math.Max(options.TargetBytes, 3L * options.SegmentBytes);

    private bool IsNearTarget =>
        LiveBytes > Math.Max(2L * options.SegmentBytes,
            TargetBytes - Math.Max(2L * options.SegmentBytes, TargetBytes / MarginPart));

    public bool IsAtTarget => LiveBytes + options.SegmentBytes > TargetBytes;

    /// <summary>New files cost the disk more than old ones do (docs/internals/decisions/files.md).</summary>
    private bool HasRoomForFreeFile => LiveBytes + (_free.Count + 1L) * options.SegmentBytes <= TargetBytes;

    public void AddLive(SegmentFile file)
    {
        Invariant.That(file.Segment != 0 && (_live.Count == 0 || file.Segment == Current.Segment + 1));
        _live.Add(file);
        LiveBytes += file.Length;
        _highestNumber = Math.Max(_highestNumber, file.Number);
    }

    public void AddFree(SegmentFile file)
    {
        _highestNumber = Math.Max(_highestNumber, file.Number);
        if (file.Length == options.SegmentBytes && HasRoomForFreeFile) _free.Add(file);
        else Delete(file);
    }

    /// <summary>
    /// Deletes files that wait for reuse, all but one; the disk has become small. False: there are none.
    /// </summary>
    public bool GiveBack()
    {
        if (_free.Count <= 1) return false;
        for (int i = 1; i < _free.Count; i++) Delete(_free[i]);
        _free.RemoveRange(1, _free.Count - 1);
        return true;
    }

    /// <summary>Has no effect while an earlier call is still being carried out.</summary>
    public void RetireAll()
    {
        if (Oldest.Segment >= _retireBelow) _retireBelow = Current.Segment + 1;
    }

    /// <summary>The oldest live segment with at least this id. Null if there is none.</summary>
    public SegmentFile? FirstFrom(uint segment) =>
        segment > Current.Segment ? null : Find(Math.Max(segment, Oldest.Segment));

    public SegmentFile Find(uint segment)
    {
        SegmentFile file = _live[(int)(segment - _live[0].Segment)];
        Invariant.That(file.Segment == segment);
        return file;
    }

    /// <summary>
    /// Takes out what lies below the durable floor and has no reader inside; null when that is nothing.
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
    /// A file for the next segment with room for at least so many bytes: recycled, or new and durably in the directory.
    /// </summary>
    public SegmentFile TakeOrCreate(long bytesMin)
    {
        if (_live.Count > 1 && fileSystem.AvailableBytes(options.Directory) < options.ReserveBytes)
            _reuseBelow = Oldest.Segment + 1;
        if (bytesMin <= options.SegmentBytes && _free.Count > 0)
        {
            SegmentFile recycled = _free[0];
            _free.RemoveAt(0);
            return recycled;
        }
        return MakeDurable(Allocate(Math.Max(options.SegmentBytes, bytesMin)));
    }

    /// <summary>The first writes to what comes next would take longer than later ones.</summary>
    public bool HasFreshSpace => Fresh is not null;

    /// <summary>Readies a part of it. Behind the current file's comes a new file's, for the next segment.</summary>
    public void PrepareFreshSpace()
    {
        Fresh!.PrepareFreshSpace();
        if (!HasFreshSpace && _free.Count == 0 && HasRoomForFreeFile
            && fileSystem.AvailableBytes(options.Directory) >= options.ReserveBytes + options.SegmentBytes)
            CreateSpare();
    }

    /// <summary>Nobody needs it yet: if others have taken the room in this moment, there is none.</summary>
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

    /// <exception cref="DiskFullException">No file of it is left.</exception>
    private SegmentFile Allocate(long length)
    {
        int number = ++_highestNumber;
        IFile file = fileSystem.Open($"{options.Directory}/{SegmentFile.NameOf(number)}", FileOpen.CreateNew);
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
    /// Not synced: a file that comes back after a crash holds a segment below the floor and is deleted again.
    /// </summary>
    private void Delete(SegmentFile file)
    {
        file.Dispose();
        fileSystem.DeleteFile(file.File.Path);
    }
}
