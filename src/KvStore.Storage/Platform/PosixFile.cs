using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Platform;

/// <summary>A file that is accessed through a Linux file descriptor.</summary>
[SupportedOSPlatform("linux")]
internal sealed class PosixFile(string path, LibcHandle handle, FileIdentity identity) : IFile
{
    /// <summary>
    /// The size of one write of zeros. Writing a megabyte at once would stall the WAL for 4 ms, simultaneously on all
    /// nodes of a machine (docs/internals/formats/file-io.md).
    /// </summary>
    private const int ZeroChunkBytes = 128 << 10;
    /// <summary>
    /// A write of at least this size counts as a bulk load, and suspends the zero-filling of preallocated space for
    /// <see cref="WritesWithoutZeros"/> writes. During a bulk load, zero-filling would double the I/O to save only a
    /// small part of each sync.
    /// </summary>
    private const int BulkWriteBytes = ZeroChunkBytes / 2;
    private const int WritesWithoutZeros = 32;
    /// <summary>The alignment that direct I/O requires for the buffer, the offset and the length.</summary>
    private const int DirectBlockBytes = 4096;
    private static readonly unsafe byte* Zeros = AllocateZeros();
    /// <summary>Set if the C library does not support non-blocking reads (preadv2).</summary>
    private static volatile bool _alwaysWaits;

    /// <summary>
    /// A second descriptor for direct writes, opened on first use. It is invalid if the file system does not support
    /// direct I/O or needs larger blocks for it.
    /// </summary>
    private LibcHandle? _direct;

    /// <summary>
    /// The preallocated space that has not been written yet. It is tracked only while writes are sequential. Syncing
    /// the first write to such space also commits a file system journal entry, which takes longer than the data itself.
    /// Zeros are therefore written ahead of the data (docs/internals/formats/file-io.md).
    /// </summary>
    private (long From, long To) _reserved;
    private int _writesUntilZeros;

    public string Path => path;

    public bool IsReplaced => identity.IsReplaced;

    public long Length
    {
        get
        {
            long length = Libc.Seek(handle, 0, Libc.SeekEnd);
            return length >= 0 ? length : throw LibcError.Last("lseek", path);
        }
    }

    public unsafe int ReadAt(Span<byte> buffer, long offset)
    {
        using var wait = DiskWait.Begin();
        int done = 0;
        fixed (byte* start = buffer)
        {
            while (done < buffer.Length)
            {
                nint count = Libc.ReadAt(handle, start + done, buffer.Length - done, offset + done);
                if (count == 0) break;
                if (count > 0) done += (int)count;
                else if (Marshal.GetLastPInvokeError() != Libc.ErrorInterrupted) throw LibcError.Last("pread", path);
            }
        }
        return done;
    }

    /// <summary>
    /// Reads only from the page cache. A failure returns false, and <see cref="ReadAt"/> then encounters and reports
    /// it.
    /// </summary>
    public unsafe bool TryReadWithoutWaiting(Span<byte> buffer, long offset)
    {
        if (_alwaysWaits) return false;
        try
        {
            fixed (byte* start =
                buffer) return Libc.ReadAt(handle, new Libc.Buffer { Start = start, Length = buffer.Length }, 1, offset,
                    Libc.ReadWithoutWaiting) == buffer.Length;
        }
        catch (EntryPointNotFoundException)
        {
            _alwaysWaits = true;
            return false;
        }
    }

    public int ReadUncachedAt(Span<byte> buffer, long offset)
    {
        // Some file systems have no direct reads, or need larger blocks for them.
        if (Libc.Control(handle, Libc.SetStatusFlags, Libc.OpenDirect) != 0) return ReadAt(buffer, offset);
        int? count = ReadDirect(buffer, offset);
        if (Libc.Control(handle, Libc.SetStatusFlags, 0) != 0) throw LibcError.Last("fcntl", path);
        return count ?? ReadAt(buffer, offset);
    }

    /// <summary>Reads the whole blocks around the span. Null if the file system refuses the request.</summary>
    private unsafe int? ReadDirect(Span<byte> buffer, long offset)
    {
        int lead = (int)(offset % DirectBlockBytes);
        nint length = ((nint)lead + buffer.Length + DirectBlockBytes - 1) & -DirectBlockBytes;
        byte* blocks = (byte*)NativeMemory.AlignedAlloc((nuint)length, DirectBlockBytes);
        try
        {
            nint done = 0;
            // Stop after a read that ends within a block, which happens only at the end of the file.
            while (done < length && done % DirectBlockBytes == 0)
            {
                nint count = Libc.ReadAt(handle, blocks + done, length - done, offset - lead + done);
                if (count == 0) break;
                if (count > 0) done += count;
                else if (Marshal.GetLastPInvokeError() == Libc.ErrorInvalid) return null;
                else if (Marshal.GetLastPInvokeError() != Libc.ErrorInterrupted) throw LibcError.Last("pread", path);
            }

            int read = (int)Math.Clamp(done - lead, 0, buffer.Length);
            new ReadOnlySpan<byte>(blocks + lead, read).CopyTo(buffer);
            return read;
        }
        finally
        {
            NativeMemory.AlignedFree(blocks);
        }
    }

    public void WriteAt(ReadOnlySpan<byte> data, long offset) => WriteAt(data, offset, handle);

    public void WriteDirectAt(ReadOnlySpan<byte> data, long offset) => WriteAt(data, offset, Direct);

    // The kernel reads in the background. The result is ignored, because this is only a hint.
    public void ReadAhead(long offset, long length) => _ = Libc.Advise(handle, offset, length, Libc.AdviseWillNeed);

    // This syncs the writes of both descriptors. Not even EINTR is retried, because after any failure the kernel may
    // have marked the lost pages as clean.
    public void Sync()
    {
        using var wait = DiskWait.Begin();
        if (Libc.SyncContent(handle) != 0) throw LibcError.Last("fdatasync", path);
    }

    public void Allocate(long length)
    {
        long from = Length;
        while (Libc.Allocate(handle, 0, 0, length) != 0)
        {
            int error = Marshal.GetLastPInvokeError();
            if (error == Libc.ErrorInterrupted) continue;
            if (error != Libc.ErrorNotSupported) throw LibcError.Of(error, "fallocate", path);
            // If the file system does not support fallocate, writing zeros reserves the space.
            WriteZeros(from, length, handle);
            return;
        }
        if (length > from) _reserved = (from, length);
    }

    public bool HasFreshSpace => _reserved.From < _reserved.To;

    public void PrepareFreshSpace()
    {
        long to = Math.Min(_reserved.From + ZeroChunkBytes, _reserved.To);
        WriteZeros(_reserved.From, to, Direct);
        Sync();
        _reserved.From = to;
    }

    public void Truncate(long length)
    {
        _reserved = default;
        while (Libc.Truncate(handle, length) != 0)
            if (Marshal.GetLastPInvokeError() != Libc.ErrorInterrupted) throw LibcError.Last("ftruncate", path);
    }

    public void Dispose()
    {
        handle.Dispose();
        _direct?.Dispose();
    }

    private LibcHandle Direct => _direct ??= OpenDirect();

    /// <summary>Returns an invalid descriptor if the path names a copy, which must not receive the writes.</summary>
    private LibcHandle OpenDirect()
    {
        LibcHandle direct = Libc.Open(path, Libc.OpenWriteOnly | Libc.OpenDirect | Libc.OpenCloseOnExec, 0);
        if (!IsReplaced) return direct;

        direct.Dispose();
        return new LibcHandle(-1);
    }

    private void WriteAt(ReadOnlySpan<byte> data, long offset, LibcHandle by)
    {
        Write(data, offset, by);
        long end = offset + data.Length;
        _writesUntilZeros = data.Length >= BulkWriteBytes ? WritesWithoutZeros : Math.Max(_writesUntilZeros - 1, 0);
        if (end <= _reserved.From || _reserved.From >= _reserved.To) return;
        // Zeros must never overwrite data, so zero-filling stops for good at the first write that leaves a gap.
        long zeroed = offset > _reserved.From || _writesUntilZeros > 0
            ? end : Math.Min(end + ZeroChunkBytes, _reserved.To);
        WriteZeros(end, zeroed, by);
        _reserved = (zeroed, offset > _reserved.From ? zeroed : _reserved.To);
    }

    private unsafe void WriteZeros(long from, long to, LibcHandle by)
    {
        for (long offset = from; offset < to;
             offset += ZeroChunkBytes)
            Write(new ReadOnlySpan<byte>(Zeros, (int)Math.Min(ZeroChunkBytes, to - offset)), offset, by);
    }

    /// <summary>
    /// Writes the data. A write through <see cref="_direct"/> falls back to the buffered descriptor if it is not
    /// block-aligned or the file system rejects it.
    /// </summary>
    private unsafe void Write(ReadOnlySpan<byte> data, long offset, LibcHandle by)
    {
        using var wait = DiskWait.Begin();
        fixed (byte* start = data)
        {
            if (by.IsInvalid || ((nint)start | data.Length | offset) % DirectBlockBytes != 0) by = handle;
            int done = 0;
            while (done < data.Length)
            {
                nint count = Libc.WriteAt(by, start + done, data.Length - done, offset + done);
                if (count > 0) done += (int)count;
                else if (count == 0) throw new IOException($"pwrite of '{path}' wrote nothing");
                else if (by == _direct && Marshal.GetLastPInvokeError() == Libc.ErrorInvalid) by = handle;
                else if (Marshal.GetLastPInvokeError() != Libc.ErrorInterrupted) throw LibcError.Last("pwrite", path);
            }
        }
    }

    /// <summary>Allocates the buffer of zeros, which is never modified or freed.</summary>
    private static unsafe byte* AllocateZeros()
    {
        byte* zeros = (byte*)NativeMemory.AlignedAlloc(ZeroChunkBytes, DirectBlockBytes);
        NativeMemory.Clear(zeros, ZeroChunkBytes);
        return zeros;
    }
}
