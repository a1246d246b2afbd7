using System.IO.MemoryMappedFiles;
using System.Runtime.InteropServices;

namespace KvStore.Storage.Tests.FileSystem;

/// <summary>
/// Checks whether a page is in the operating system's page cache, without reading the file. A non-blocking read would
/// be an unreliable check: it starts disk I/O, and succeeds if its thread is preempted until the page arrives.
/// </summary>
internal static partial class PageCache
{
    public static bool Holds(string path, int pageOffset)
    {
        using var file = MemoryMappedFile.CreateFromFile(path, FileMode.Open, null, 0, MemoryMappedFileAccess.Read);
        using var view = file.CreateViewAccessor(0, 0, MemoryMappedFileAccess.Read);
        return IsResident(view.SafeMemoryMappedViewHandle.DangerousGetHandle() + pageOffset);
    }

    public static bool IsResident(nint pageAddress)
    {
        Assert.Equal(0, InCore(pageAddress, 1, out var state));
        return (state & 1) != 0;
    }

    [LibraryImport("libc", EntryPoint = "mincore")]
    private static partial int InCore(nint address, nuint length, out byte state);
}
