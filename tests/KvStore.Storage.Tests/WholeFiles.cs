using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Tests;

/// <summary>Operations on whole files and whole scrub targets.</summary>
internal static class WholeFiles
{
    public static byte[] ReadAll(this IFileSystem disk, string path) => UncachedReads.ReadAll(disk, path);

    public static void Overwrite(this IFileSystem disk, string path, byte[] content)
    {
        using var file = disk.Open(path, FileOpen.OpenOrCreate);
        file.Truncate(0);
        file.WriteAt(content, 0);
    }

    public static void Flip(this IFileSystem disk, string path, long offset, byte bits = 1)
    {
        using var file = disk.Open(path, FileOpen.OpenExisting);
        var one = new byte[1];
        Assert.Equal(1, file.ReadAt(one, offset));
        file.WriteAt([(byte)(one[0] ^ bits)], offset);
    }

    /// <returns>The number of bytes that were verified.</returns>
    public static long VerifyAll(this IScrubTarget target)
    {
        var bytes = 0L;
        for (var (position, end) = (0L, target.End); position < end;)
        {
            var step = target.Verify(position);
            (position, bytes) = (step.Next, bytes + step.Bytes);
        }

        return bytes;
    }
}
