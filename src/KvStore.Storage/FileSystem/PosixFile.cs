using System.Runtime.InteropServices;

namespace KvStore.Storage.FileSystem;

/// <summary>A file behind a Linux descriptor.</summary>
internal sealed class PosixFile(string path, LibcHandle handle) : IFile
{
    /// <summary>
    /// A megabyte at once holds the log up for 4 ms, on all nodes of a machine at the same moment
    /// (docs/internals/decisions/files.md).
    /// </summary>
    private const int ZeroChunkBytes = 128 << 10;
    /// <summary>
    /// Zeros would double the I/O of a bulk load to save a small part of each sync. A write of this size therefore
    /// suspends them for <see cref="WritesWithoutZeros"/> writes.
    /// </summary>
    private const int BulkWriteBytes = ZeroChunkBytes / 2;
    private const int WritesWithoutZeros = 32;
    /// <summary>What direct writes begin, end and have their memory on a multiple of.</summary>
    private const int DirectBlockBytes = 4096;
    private static readonly unsafe byte* Zeros = AllocateZeros();
    /// <summary>This libc has no reads without waiting.</summary>
    private static volatile bool _alwaysWaits;

    /// <summary>
    /// A second descriptor that writes past the page cache; opened when first wanted. Invalid where the file system has
    /// none, or wants larger blocks.
    /// </summary>
    private LibcHandle? _direct;

    /// <summary>
    /// Reserved space that nobody has written to yet, as long as writes come in order. The sync of a first write into
    /// reserved space also commits to the file system's journal that the space is written now, which takes longer than
    /// the data: so zeros go ahead of the data (docs/internals/decisions/files.md).
    /// </summary>
    private (long From, long To) _reserved;
    private int _writesUntilZeros;

    public string Path => path;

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
    /// What stands in the page cache. Any failure is left to <see cref="ReadAt"/>, which meets it again.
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
            // Only the end of the file leaves a partial block.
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

    // The kernel reads in the background; advice that it does not take changes nothing.
    public void ReadAhead(long offset, long length) => _ = Libc.Advise(handle, offset, length, Libc.AdviseWillNeed);

    // Of the file, by whichever descriptor it was written. Not even EINTR is retried: after any failure the kernel may
    // have marked the lost pages clean.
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
            // Where the file system has no fallocate the zeros reserve the place.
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

    private LibcHandle Direct =>
        _direct ??= Libc.Open(path, Libc.OpenWriteOnly | Libc.OpenDirect | Libc.OpenCloseOnExec, 0);

    private void WriteAt(ReadOnlySpan<byte> data, long offset, LibcHandle by)
    {
        Write(data, offset, by);
        long end = offset + data.Length;
        _writesUntilZeros = data.Length >= BulkWriteBytes ? WritesWithoutZeros : Math.Max(_writesUntilZeros - 1, 0);
        if (end <= _reserved.From || _reserved.From >= _reserved.To) return;
        // Zeros never go where something may have been written: with the first gap they end.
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
    /// Past the page cache what goes by <see cref="_direct"/>, if it is whole blocks and the file system has no
    /// objection.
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

    /// <summary>For the whole life of the process, and never written to.</summary>
    private static unsafe byte* AllocateZeros()
    {
        byte* zeros = (byte*)NativeMemory.AlignedAlloc(ZeroChunkBytes, DirectBlockBytes);
        NativeMemory.Clear(zeros, ZeroChunkBytes);
        return zeros;
    }
}
