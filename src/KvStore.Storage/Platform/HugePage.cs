namespace KvStore.Storage.Platform;

/// <summary>
/// A block of zeroed memory that is backed by one huge page if the kernel provides it. The first access is much faster
/// than with 4 KiB pages, which raises put throughput (docs/internals/decisions/record-store.md).
/// </summary>
internal sealed class HugePage : ZeroedMemory
{
    public const int Bytes = 2 << 20;

    // A block of twice the size always contains an aligned one. The rest is never touched and costs nothing.
    public HugePage() : base(2 * Bytes) => MemoryAdvice.PreferHugePages(Start, Bytes);

    public nint Start => StartAlignedTo(Bytes);
}
