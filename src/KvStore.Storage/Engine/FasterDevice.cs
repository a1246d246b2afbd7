using FASTER.core;
using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine;

/// <summary>
/// FASTER's log on the file system of the node: segment n is the file <c>path.n</c>. A write is complete when it is
/// durable. FASTER's own device goes through the page cache and the runtime's file streams
/// (docs/internals/decisions/record-store.md).
/// </summary>
/// <param name="cachedBytesMax">
/// The size up to which the log is likely to fit into the page cache. In a larger log, reading whole blocks would only
/// use up the disk's bandwidth.
/// </param>
internal sealed class FasterDevice(IFileSystem fileSystem, string path, StorePages pages, long cachedBytesMax)
    : StorageDeviceBase(path, SectorBytes, Devices.CAPACITY_UNSPECIFIED)
{
    /// <summary>What FASTER aligns memory, place and length of its writes to: direct writes need it.</summary>
    private const uint SectorBytes = 4096;
    /// <summary>A read that is longer is of a page, by a scan, which had better have a thread of its own.</summary>
    private const int RecordBytesMax = 128 << 10;
    private const uint Failed = uint.MaxValue;
    /// <summary>The kernel has tried for long already; what may help is another request.</summary>
    private const int ReadAttempts = 3;
    /// <summary>
    /// Pages are held back only while this is free: the others on the disk must not find it full because of them.
    /// </summary>
    private const long RoomyBytes = 4L << 30;

    private volatile Exception? _failure;
    private volatile string? _readFailure;

    /// <summary>Its own lock. Segments that were written or read since the start and not removed.</summary>
    private readonly Dictionary<int, LogSegment> _segments = [];

    /// <summary>The first segment that is not reclaimed. Written under the lock of <see cref="_segments"/>.</summary>
    private volatile int _firstSegment;

    /// <summary>The last segment that was written.</summary>
    private volatile int _lastSegment;

    /// <summary>Why a write was not made durable: FASTER waits for it for ever. Null while all were; final.</summary>
    public Exception? Failure => _failure;

    /// <summary>
    /// Which part of the log could not be read, and why; null while all could. FASTER was given zeros in its place,
    /// since it waits for ever for a page that failed. Final.
    /// </summary>
    public string? ReadFailure => _readFailure;

    /// <summary>
    /// Receives the address and the memory behind each write, before FASTER learns of the write and may reuse its page.
    /// An exception fails the write.
    /// </summary>
    public Action<long, IntPtr>? Written { get; set; }

    public override void WriteAsync(IntPtr sourceAddress, int segmentId, ulong destinationAddress, uint numBytesToWrite,
        DeviceIOCompletionCallback callback, object context)
    {
        _lastSegment = segmentId;
        pages.Pace.Filled((int)numBytesToWrite);
        pages.Add(segmentId * SegmentSize + (long)destinationAddress,
            () => Run(() => Write(sourceAddress, segmentId, (long)destinationAddress, (int)numBytesToWrite), callback,
                context), () => callback(Failed, 0, context),
            mayWait: fileSystem.AvailableBytes(Path.GetDirectoryName(FileName)!) >= RoomyBytes);
    }

    /// <summary>Before FASTER's store is closed: from here on no page is read, and nothing is written.</summary>
    public void StopWriting() => pages.Stop();

    /// <summary>
    /// A record that is in the page cache is read here: another thread would take far longer to wake than to read it.
    /// </summary>
    public override void ReadAsync(int segmentId, ulong sourceAddress, IntPtr destinationAddress, uint readLength,
        DeviceIOCompletionCallback callback, object context)
    {
        if (readLength <= RecordBytesMax
            && TryReadWithoutWaiting(segmentId, (long)sourceAddress, destinationAddress, (int)readLength))
            callback(0, readLength, context);
        else
            DiskThreads.Queue(
                () => Run(() => Read(segmentId, (long)sourceAddress, destinationAddress, (int)readLength), callback,
                    context));
    }

    /// <summary>Deletes nothing, because FASTER asks before the checkpoint is durable.</summary>
    public override void RemoveSegmentAsync(int segment, AsyncCallback callback, IAsyncResult result) =>
        callback(result);

    /// <summary>Permanently closes the segments before this address, so that deleting them frees space.</summary>
    public void CloseBelow(long address)
    {
        lock (_segments)
        {
            _firstSegment = (int)(address / SegmentSize);
            foreach (var (segment, log) in _segments)
                if (segment < _firstSegment && _segments.Remove(segment)) log.Dispose();
        }
    }

    public override void Dispose()
    {
        lock (_segments)
        {
            foreach (var log in _segments.Values) log.Dispose();
            _segments.Clear();
        }
    }

    private static void Run(Func<int> transfer, DeviceIOCompletionCallback callback, object context)
    {
        uint count = 0, error = 0;
        try
        {
            count = (uint)transfer();
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // FASTER takes it as a code; a failed write is Failure, too, for FASTER only waits.
            error = Failed;
        }

        callback(error, count, context);
    }

    private unsafe int Write(IntPtr source, int segment, long at, int length)
    {
        var data = new ReadOnlySpan<byte>((void*)source, length);
        try
        {
            Open(segment, FileOpen.OpenOrCreate).Write(data, at, pages.Pace);
            Written?.Invoke(segment * SegmentSize + at + length, source + length);
        }
        catch (Exception e)
        {
            _failure ??= e;
            throw;
        }

        return length;
    }

    private unsafe int Read(int segment, long at, IntPtr target, int length)
    {
        var buffer = new Span<byte>((void*)target, length);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var log = Open(segment, FileOpen.OpenExisting);
                if ((_lastSegment - _firstSegment) * SegmentSize <= cachedBytesMax) log.CacheBlocks(at, length);
                return log.Read(buffer, at);
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException)
            {
                // What lies below was reclaimed while the read was on its way: who wants it asks again (rule 3 of
                // docs/internals/decisions/record-store.md).
                var isReclaimed = segment < _firstSegment;
                if (!isReclaimed && attempt < ReadAttempts) continue;
                if (!isReclaimed)
                    _readFailure ??=
                        $"{e.Message}, at offset {at}, after {ReadAttempts} attempts; the replica must be rebuilt";
                // Zeros are no record.
                buffer.Clear();
                return length;
            }
        }
    }

    private unsafe bool TryReadWithoutWaiting(int segment, long at, IntPtr target, int length)
    {
        try
        {
            return Open(segment, FileOpen.OpenExisting).TryReadWithoutWaiting(new Span<byte>((void*)target, length),
                at);
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The other way meets it again, and tells FASTER.
            return false;
        }
    }

    private LogSegment Open(int segment, FileOpen mode)
    {
        lock (_segments)
        {
            if (segment < _firstSegment) throw new IOException($"{PathOf(segment)} has been reclaimed");
            if (!_segments.TryGetValue(segment, out var log))
                _segments.Add(segment, log = new LogSegment(fileSystem.Open(PathOf(segment), mode)));
            return log;
        }
    }

    private string PathOf(int segment) => GetSegmentFilename(FileName, segment);
}
