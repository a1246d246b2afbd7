using System.Runtime.InteropServices;
using KvStore.Shared.Platform;

namespace KvStore.Storage.Platform;

/// <summary>
/// A block of zeroed memory that costs only the pages that have been written. It is freed when the object is no longer
/// referenced. On Linux it is mapped, because glibc's calloc clears reused memory by writing to every page.
/// </summary>
internal unsafe class ZeroedMemory : SafeHandle
{
    private readonly nint _bytes;

    /// <exception cref="OutOfMemoryException">The memory could not be mapped.</exception>
    public ZeroedMemory(long bytes) : base(-1, ownsHandle: true)
    {
        _bytes = (nint)bytes;
        SetHandle(HostPlatform.IsLinux
            ? Libc.MapMemory(0, _bytes, Libc.MemoryReadWrite, Libc.MemoryPrivate, -1, 0)
            : (nint)NativeMemory.AllocZeroed((nuint)bytes));
        if (IsInvalid)
            throw new OutOfMemoryException($"mmap of {bytes} bytes failed: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    public sealed override bool IsInvalid => handle == -1;

    /// <summary>Returns the first address of the block that is a multiple of this power of two.</summary>
    public nint StartAlignedTo(int alignment) => (handle + alignment - 1) & -alignment;

    /// <summary>Makes the memory non-resident. Its content is lost, but its addresses stay valid.</summary>
    public void Discard()
    {
        MemoryAdvice.GiveBack(handle, handle + _bytes);
        GC.KeepAlive(this);
    }

    protected sealed override bool ReleaseHandle()
    {
        if (HostPlatform.IsLinux) return Libc.UnmapMemory(handle, _bytes) == 0;
        NativeMemory.Free((void*)handle);
        return true;
    }
}
