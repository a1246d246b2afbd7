using System.Buffers.Binary;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine;

/// <summary>
/// Reads and writes small checksummed files, which consist of a magic number, the length, the content and a CRC-32C of
/// all preceding bytes (docs/internals/formats/engine.md). A file is written under a temporary name, synced and renamed
/// into place, so a crash leaves either the old or the new file. Any flipped bit is detected.
/// </summary>
internal static class SealedFile
{
    private const ulong Magic = 0x31304C41_4553564BUL; // "KVSEAL01" read as little-endian
    private const int HeaderBytes = 16, TrailerBytes = 4;

    public static void Write(IFileSystem fileSystem, string directory, string name, ReadOnlySpan<byte> content)
    {
        var bytes = new byte[HeaderBytes + content.Length + TrailerBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, Magic);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(8), content.Length);
        content.CopyTo(bytes.AsSpan(HeaderBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(bytes.Length - TrailerBytes),
            Crc32C.Of(bytes.AsSpan(0, bytes.Length - TrailerBytes)));
        var temporary = $"{directory}/{name}.new";
        using (var file = fileSystem.Open(temporary, FileOpen.OpenOrCreate))
        {
            file.Truncate(0);
            file.WriteAt(bytes, 0);
            file.Sync();
        }

        fileSystem.Rename(temporary, $"{directory}/{name}");
        fileSystem.SyncDirectory(directory);
    }

    /// <summary>Returns the content, or null if the file does not exist.</summary>
    /// <exception cref="StoreCorruptException">The file is corrupt.</exception>
    public static byte[]? Read(IFileSystem fileSystem, string directory, string name)
    {
        var path = $"{directory}/{name}";
        if (!fileSystem.FileExists(path)) return null;
        using var file = fileSystem.Open(path, FileOpen.ReadOnly);
        var bytes = new byte[file.Length];
        if (file.ReadAt(bytes, 0) != bytes.Length)
            throw new StoreCorruptException(path, "the file cannot be read completely");
        return ProblemOf(bytes) is { } problem
            ? throw new StoreCorruptException(path, problem) : bytes[HeaderBytes..^TrailerBytes];
    }

    /// <summary>Reads and verifies the content, bypassing the page cache.</summary>
    /// <exception cref="CorruptFileException">The file is missing or corrupt.</exception>
    public static byte[] Verify(IFileSystem fileSystem, string path)
    {
        var bytes = UncachedReads.ReadAll(fileSystem, path);
        return ProblemOf(bytes) is { } problem
            ? throw new CorruptFileException(path, problem) : bytes[HeaderBytes..^TrailerBytes];
    }

    private static string? ProblemOf(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderBytes + TrailerBytes) return $"the file is only {bytes.Length} bytes long";
        if (BinaryPrimitives.ReadUInt64LittleEndian(bytes) != Magic)
            return "the file does not begin with the magic number";
        if (BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]) != bytes.Length - HeaderBytes - TrailerBytes)
            return "the length of the file does not match its header";
        return BinaryPrimitives.ReadUInt32LittleEndian(bytes[^TrailerBytes..]) == Crc32C.Of(bytes[..^TrailerBytes])
            ? null : "the checksum does not match";
    }
}
