using System.Buffers;

namespace KvStore.Storage;

/// <summary>
/// The pool for buffers whose size depends on the data. The shared array pool keeps one buffer of each size per thread
/// and 32 per core for up to minutes, even if memory is short, so only small buffers come from there. Thread-safe.
/// </summary>
public static class BufferPool
{
    private const int SharedBytesMax = 1 << 20, KeptBytesMax = 4 << 20, KeptPerSize = 4;

    private static readonly ArrayPool<byte> Large = ArrayPool<byte>.Create(KeptBytesMax, KeptPerSize);

    /// <summary>Returns a buffer of at least this size, which may contain the data of an earlier use.</summary>
    public static byte[] Rent(int bytes) => PoolOf(bytes).Rent(bytes);

    public static void Return(byte[] buffer)
    {
        ArgumentNullException.ThrowIfNull(buffer);
        PoolOf(buffer.Length).Return(buffer);
    }

    private static ArrayPool<byte> PoolOf(int bytes) => bytes <= SharedBytesMax ? ArrayPool<byte>.Shared : Large;
}
