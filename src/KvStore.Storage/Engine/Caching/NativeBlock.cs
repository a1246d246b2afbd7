using System.Runtime.InteropServices;
using KvStore.Storage.Engine.Faster;

namespace KvStore.Storage.Engine.Caching;

/// <summary>A block of uninitialized native memory, which is returned to the operating system when disposed.</summary>
internal sealed unsafe class NativeBlock : SafeHandle
{
    public NativeBlock(long bytes) : base(0, ownsHandle: true)
    {
        SetHandle((nint)NativeMemory.Alloc((nuint)bytes));
        Bytes = bytes;
    }

    public byte* Start => (byte*)handle;
    public long Bytes { get; }
    public override bool IsInvalid => handle == 0;

    protected override bool ReleaseHandle()
    {
        // The C allocator would keep the pages resident for later allocations.
        FasterLogMemory.GiveBack(handle, handle + Bytes);
        NativeMemory.Free(Start);
        return true;
    }
}
