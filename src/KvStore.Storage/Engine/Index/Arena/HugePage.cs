using System.Runtime.InteropServices;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine.Index.Arena;

/// <summary>
/// Zeros that one page of the processor maps, where the kernel has such a page: to touch new memory takes far less time
/// than in pages of 4 KiB, which is worth 14 % of the puts (docs/internals/decisions/record-store.md). Freed once
/// nobody refers to it.
/// </summary>
internal sealed class HugePage : SafeHandle
{
    public const int Bytes = 2 << 20;

    /// <exception cref="OutOfMemoryException">The system has none left.</exception>
    public HugePage() : base(-1, ownsHandle: true)
    {
        // Twice as much has one that begins where it must; what lies around it is never touched, and costs nothing.
        SetHandle(Libc.MapMemory(0, 2 * Bytes, Libc.MemoryReadWrite, Libc.MemoryPrivate, -1, 0));
        if (IsInvalid)
            throw new OutOfMemoryException($"mmap of {2 * Bytes} bytes failed: {Marshal.GetLastPInvokeErrorMessage()}");
        Start = (handle + Bytes - 1) & -Bytes;
        // Advice: without it these are small pages.
        _ = Libc.AdviseMemory(Start, Bytes, Libc.AdviseHugePage);
    }

    public nint Start { get; }

    public override bool IsInvalid => handle == -1;

    protected override bool ReleaseHandle() => Libc.UnmapMemory(handle, 2 * Bytes) == 0;
}
