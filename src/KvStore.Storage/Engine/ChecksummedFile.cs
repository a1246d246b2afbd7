using System.Buffers.Binary;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine;

/// <summary>
/// Reads and writes small checksummed files, which consist of a magic number, the length, the content and a CRC-32C of
/// all preceding bytes (docs/internals/formats/engine.md). A file is written under a temporary name, synced and renamed
/// into place, so a crash leaves either the old or the new file. Any flipped bit is detected.
/// </summary>
internal static class ChecksummedFile
{
    private const ulong Magic = 0x31304C41_4553564BUL; // "KVSEAL01" read as little-endian
    private const int HeaderBytes = 16, TrailerBytes = 4;
    /// <summary>
    /// The largest content that is copied into one buffer with its header and checksum, which saves two writes. Larger
    /// content is written without that copy, and is verified in pieces.
    /// </summary>
    private const int JoinedBytesMax = 1 << 20;

    public static void Write(IFileSystem fileSystem, string directory, string name, ReadOnlySpan<byte> content)
    {
        Span<byte> header = stackalloc byte[HeaderBytes], trailer = stackalloc byte[TrailerBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(header, Magic);
        BinaryPrimitives.WriteInt64LittleEndian(header[8..], content.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(trailer, Crc32C.Append(Crc32C.Of(header), content));
        var temporary = $"{directory}/{name}.new";
        using (var file = fileSystem.Open(temporary, FileOpen.OpenOrCreate))
        {
            file.Truncate(0);
            if (content.Length <= JoinedBytesMax)
            {
                file.WriteAt([.. header, .. content, .. trailer], 0);
            }
            else
            {
                file.WriteAt(header, 0);
                file.WriteAt(content, HeaderBytes);
                file.WriteAt(trailer, HeaderBytes + content.Length);
            }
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
        if (LengthProblemOf(file.Length) is { } length) throw new StoreCorruptException(path, length);
        Span<byte> header = stackalloc byte[HeaderBytes], trailer = stackalloc byte[TrailerBytes];
        var content = new byte[file.Length - HeaderBytes - TrailerBytes];
        if (file.ReadAt(header, 0) + file.ReadAt(content, HeaderBytes)
            + file.ReadAt(trailer, HeaderBytes + content.Length) != file.Length)
            throw new StoreCorruptException(path, "the file cannot be read completely");
        return ProblemOf(header, content, trailer) is { } problem
            ? throw new StoreCorruptException(path, problem) : content;
    }

    /// <summary>Reads and verifies the content, bypassing the page cache.</summary>
    /// <exception cref="CorruptFileException">The file is missing or corrupt.</exception>
    public static byte[] Verify(IFileSystem fileSystem, string path)
    {
        var bytes = UncachedReads.ReadAll(fileSystem, path);
        var problem = LengthProblemOf(bytes.Length) ?? ProblemOf(
            bytes.AsSpan(..HeaderBytes), bytes.AsSpan(HeaderBytes..^TrailerBytes), bytes.AsSpan(^TrailerBytes..));
        return problem is null ? bytes[HeaderBytes..^TrailerBytes] : throw new CorruptFileException(path, problem);
    }

    /// <summary>Whether the file is intact and has this content.</summary>
    /// <exception cref="StoreCorruptException">A small file is corrupt.</exception>
    public static bool Holds(IFileSystem fileSystem, string directory, string name, ReadOnlySpan<byte> content)
    {
        if (content.Length <= JoinedBytesMax) return Read(fileSystem, directory, name).AsSpan().SequenceEqual(content);
        using var file = fileSystem.Open($"{directory}/{name}", FileOpen.ReadOnly);
        Span<byte> header = stackalloc byte[HeaderBytes], trailer = stackalloc byte[TrailerBytes];
        var buffer = new byte[JoinedBytesMax];
        for (var at = 0; at < content.Length; at += buffer.Length)
        {
            var piece = buffer.AsSpan(0, Math.Min(buffer.Length, content.Length - at));
            if (file.ReadAt(piece, HeaderBytes + at) < piece.Length || !content[at..].StartsWith(piece)) return false;
        }
        return file.ReadAt(header, 0) + content.Length + file.ReadAt(trailer, HeaderBytes + content.Length)
            == file.Length && ProblemOf(header, content, trailer) is null;
    }

    /// <summary>Like <see cref="Verify"/>, but returns only the length of the content.</summary>
    public static long VerifyInPieces(IFileSystem fileSystem, string path)
    {
        using var file = UncachedReads.Open(fileSystem, path);
        var contentBytes = file.Length - HeaderBytes - TrailerBytes;
        if (contentBytes <= JoinedBytesMax) return Verify(fileSystem, path).Length;
        Span<byte> header = stackalloc byte[HeaderBytes], trailer = stackalloc byte[TrailerBytes];
        UncachedReads.Fill(file, header, 0);
        var (buffer, checksum) = (new byte[JoinedBytesMax], Crc32C.Of(header));
        for (long at = 0; at < contentBytes; at += buffer.Length)
        {
            var piece = buffer.AsSpan(0, (int)Math.Min(buffer.Length, contentBytes - at));
            UncachedReads.Fill(file, piece, HeaderBytes + at);
            checksum = Crc32C.Append(checksum, piece);
        }
        UncachedReads.Fill(file, trailer, HeaderBytes + contentBytes);
        return ProblemOf(header, contentBytes, checksum, trailer) is { } problem
            ? throw new CorruptFileException(path, problem) : contentBytes;
    }

    private static string? LengthProblemOf(long bytes) =>
        bytes < HeaderBytes + TrailerBytes ? $"the file is only {bytes} bytes long" : null;

    private static string? ProblemOf(ReadOnlySpan<byte> header, ReadOnlySpan<byte> content, ReadOnlySpan<byte> trailer)
        => ProblemOf(header, content.Length, Crc32C.Append(Crc32C.Of(header), content), trailer);

    private static string? ProblemOf(ReadOnlySpan<byte> header, long contentBytes, uint checksum,
        ReadOnlySpan<byte> trailer)
    {
        if (BinaryPrimitives.ReadUInt64LittleEndian(header) != Magic)
            return "the file does not begin with the magic number";
        if (BinaryPrimitives.ReadInt64LittleEndian(header[8..]) != contentBytes)
            return "the length of the file does not match its header";
        return BinaryPrimitives.ReadUInt32LittleEndian(trailer) == checksum ? null : "the checksum does not match";
    }
}
