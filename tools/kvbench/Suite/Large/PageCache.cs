using System.Runtime.InteropServices;

namespace KvStore.Bench.Suite.Large;

/// <summary>Removes files from Linux's page cache, which needs no privileges and leaves other files alone.</summary>
internal static partial class PageCache
{
    private const int DontNeed = 4;

    /// <exception cref="BenchException">A file could not be evicted.</exception>
    public static void Evict(string directory)
    {
        foreach (var path in Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories))
        {
            using var file = File.OpenHandle(path, share: FileShare.ReadWrite);
            var descriptor = (int)file.DangerousGetHandle();
            // The kernel keeps dirty pages, so the file is synced first.
            var error = Sync(descriptor) != 0 ? Marshal.GetLastPInvokeError() : Advise(descriptor, 0, 0, DontNeed);
            if (error != 0)
                throw new BenchException(
                    $"{path} could not be removed from the page cache: {Marshal.GetPInvokeErrorMessage(error)}");
        }
    }

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int Sync(int descriptor);

    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    private static partial int Advise(int descriptor, long offset, long length, int advice);
}
