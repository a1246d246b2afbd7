using FASTER.core;
using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine.Faster;

/// <summary>
/// Stores FASTER's log in the node's file system, with segment n in the file <c>path.n</c>. A write completes only when
/// it is durable. It replaces FASTER's built-in device, which goes through the page cache and .NET file streams
/// (docs/internals/decisions/record-store.md).
/// </summary>
/// <param name="cachedBytesMax">The log size up to which a record read also loads the surrounding block into the page
/// cache. A larger log is unlikely to fit into the cache, so loading whole blocks would only waste disk
/// bandwidth.</param>
internal sealed class FasterDevice(IFileSystem fileSystem, string path, PageWriteScheduler pages, long cachedBytesMax)
    : StorageDeviceBase(path, SectorBytes, Devices.CAPACITY_UNSPECIFIED)
{
    /// <summary>
    /// FASTER aligns the buffer, offset and length of its writes to this size, as direct I/O requires.
    /// </summary>
    private const uint SectorBytes = 4096;
    /// <summary>
    /// The maximum size of a record read. Anything longer is a scan's read of a whole page, which always runs on a disk
    /// thread.
    /// </summary>
    private const int RecordBytesMax = 128 << 10;
    private const uint Failed = uint.MaxValue;
    /// <summary>
    /// The number of attempts per read. A new request may succeed where an earlier one failed, but few attempts are
    /// made, because the kernel has already retried each failed request many times.
    /// </summary>
    private const int ReadAttempts = 3;
    /// <summary>
    /// Page writes are deferred only while this much disk space is free, so that a backlog of deferred pages cannot
    /// fill the disk for other writers.
    /// </summary>
    private const long DeferralFreeBytesMin = 4L << 30;

    private volatile Exception? _failure;
    private volatile string? _readFailure;

    /// <summary>
    /// The open segments: those that were written or read since startup and not removed. The dictionary is also the
    /// lock that guards it.
    /// </summary>
    private readonly Dictionary<int, LogSegment> _segments = [];

    /// <summary>The first segment that is not reclaimed. Written under the lock of <see cref="_segments"/>.</summary>
    private volatile int _firstSegment;

    /// <summary>The last segment that was written.</summary>
    private volatile int _lastSegment;

    /// <summary>
    /// The first write failure, or null if all writes succeeded. It is never cleared, because FASTER waits forever for
    /// a failed write.
    /// </summary>
    public Exception? Failure => _failure;

    /// <summary>
    /// Describes the first read failure and its position, or is null if all reads succeeded. It is never cleared.
    /// FASTER receives zeros for a failed read, because it would otherwise wait forever for the page.
    /// </summary>
    public string? ReadFailure => _readFailure;

    /// <summary>
    /// Called after each write with the log address and the memory pointer at which the write ends, before FASTER is
    /// notified and may reuse the page. An exception fails the write.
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
            mayWait: fileSystem.AvailableBytes(Path.GetDirectoryName(FileName)!) >= DeferralFreeBytesMin);
    }

    /// <summary>
    /// Stops all writes and all access to the pages' memory. It must be called before FASTER's store is closed.
    /// </summary>
    public void StopWriting() => pages.Stop();

    /// <summary>
    /// A record that is in the page cache is read on the calling thread, because waking another thread would take far
    /// longer than the read.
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

    /// <summary>Deletes nothing, because FASTER requests the deletion before the checkpoint is durable.</summary>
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
            // FASTER receives an error code. A failed write also sets Failure, because FASTER would only keep waiting.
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
                // If the segment was reclaimed during the read, the caller repeats its lookup (rule 3 of
                // docs/internals/decisions/record-store.md).
                var isReclaimed = segment < _firstSegment;
                if (!isReclaimed && attempt < ReadAttempts) continue;
                if (!isReclaimed)
                    _readFailure ??=
                        $"{e.Message}, at offset {at}, after {ReadAttempts} attempts; the replica must be rebuilt";
                // Return zeros, in which FASTER finds no record.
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
            // The blocking read that follows encounters the same error and handles it.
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
