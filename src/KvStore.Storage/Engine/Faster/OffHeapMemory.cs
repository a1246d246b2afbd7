using System.Runtime.CompilerServices;
using KvStore.Storage.Platform;

namespace KvStore.Storage.Engine.Faster;

/// <summary>
/// Zeroed memory that replaces one of FASTER's pinned arrays. An array counts against the heap limit with its whole
/// size, whereas this memory costs only the pages that have been written. Like the array, it stays valid until its
/// owner is garbage-collected.
/// </summary>
internal static class OffHeapMemory
{
    /// <summary>The alignment that direct writes require. It is also the smallest memory page of any CPU.</summary>
    public const int BlockBytes = 4096;

    private static readonly ConditionalWeakTable<object, ZeroedMemory> ByOwner = [];

    /// <summary>Returns the aligned address of the owner's only block of memory.</summary>
    public static long Allocate(object owner, long bytes)
    {
        var memory = new ZeroedMemory(bytes + 2 * BlockBytes);
        ByOwner.Add(owner, memory);
        return memory.StartAlignedTo(BlockBytes);
    }

    /// <summary>Makes the owner's memory non-resident. Its content is lost, but its addresses stay valid.</summary>
    public static void Discard(object owner)
    {
        if (ByOwner.TryGetValue(owner, out var memory)) memory.Discard();
    }

    public static long AlignUp(long address) => (address + BlockBytes - 1) & -BlockBytes;
}
