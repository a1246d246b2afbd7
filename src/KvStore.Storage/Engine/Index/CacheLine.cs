using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace KvStore.Storage.Engine.Index;

/// <summary>The size of a CPU cache line, and prefetching.</summary>
internal static class CacheLine
{
    public const int Bytes = 64;

    /// <summary>
    /// Prefetches the cache line that contains the start of a variable. On x86-64, this does not wait, and it is safe
    /// even if the memory has been freed.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static unsafe void Fetch<T>(ref T place) where T : unmanaged
    {
        if (Sse.IsSupported) Sse.Prefetch0(Unsafe.AsPointer(ref place));
        else _ = Volatile.Read(ref Unsafe.As<T, byte>(ref place));
    }
}
