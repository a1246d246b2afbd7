using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Scrubbing;

/// <summary>Reads files that must exist from the disk, bypassing the page cache.</summary>
public static class UncachedReads
{
    /// <exception cref="CorruptFileException">The file is missing or unreadable.</exception>
    public static byte[] ReadAll(IFileSystem fileSystem, string path)
    {
        using var file = Open(fileSystem, path);
        if (file.Length > Array.MaxLength) throw new CorruptFileException(path, $"the file has {file.Length} bytes");
        var bytes = new byte[file.Length];
        Fill(file, bytes, 0);
        return bytes;
    }

    /// <exception cref="CorruptFileException">The file is missing.</exception>
    internal static IFile Open(IFileSystem fileSystem, string path) => fileSystem.FileExists(path)
        ? fileSystem.Open(path, FileOpen.ReadOnly) : throw new CorruptFileException(path, "the file is missing");

    /// <exception cref="CorruptFileException">The file is too short or unreadable.</exception>
    internal static void Fill(IFile file, Span<byte> buffer, long offset)
    {
        int count;
        try
        {
            count = file.ReadUncachedAt(buffer, offset);
        }
        catch (IOException failure)
        {
            throw new CorruptFileException(file.Path, $"offset {offset} cannot be read: {failure.Message}");
        }

        if (count < buffer.Length)
            throw new CorruptFileException(file.Path, $"the file ends before offset {offset + buffer.Length}");
    }
}
