using System.Buffers.Binary;
using System.Collections.Concurrent;
using ZstdSharp;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// Encodes and decodes the parts of a compressed log file: the frame table, and the frames that follow it
/// (docs/internals/formats/engine.md). Each part ends with a checksum that also covers its log address, so that data
/// in the wrong place is detected.
/// </summary>
internal static class CompressedLogFormat
{
    /// <summary>The zstd compression level. Higher levels save little more on frames of this size.</summary>
    public const int Level = 1;
    private const ulong Magic = 0x3130474F_4C5A564BUL; // "KVZLOG01" read as little-endian
    private const int FrameBytesAt = 8, FrameCountAt = 12, FrameEndsAt = 16, ChecksumBytes = 4;

    /// <summary>The idle decompression contexts, each of which is expensive to create.</summary>
    private static readonly ConcurrentBag<Decompressor> Decompressors = [];

    public static int TableBytes(LogFileSizes sizes) => FrameEndsAt + sizes.FramesPerFile * sizeof(int) + ChecksumBytes;

    public static int StoredFrameBytesMax(LogFileSizes sizes) =>
        Compressor.GetCompressBound(sizes.FrameBytes) + ChecksumBytes;

    /// <param name="frameEnds">The file offset at which each frame ends.</param>
    public static byte[] EncodeTable(ReadOnlySpan<int> frameEnds, int number, LogFileSizes sizes)
    {
        var table = new byte[TableBytes(sizes)];
        BinaryPrimitives.WriteUInt64LittleEndian(table, Magic);
        BinaryPrimitives.WriteInt32LittleEndian(table.AsSpan(FrameBytesAt), sizes.FrameBytes);
        BinaryPrimitives.WriteInt32LittleEndian(table.AsSpan(FrameCountAt), frameEnds.Length);
        for (var i = 0; i < frameEnds.Length; i++)
            BinaryPrimitives.WriteInt32LittleEndian(table.AsSpan(FrameEndsAt + i * sizeof(int)), frameEnds[i]);
        WriteChecksum(table, sizes.StartOf(number));
        return table;
    }

    /// <summary>
    /// Returns the file offset of each frame, followed by the length of the file. Returns null if the table is corrupt
    /// or has another format.
    /// </summary>
    public static int[]? DecodeTable(ReadOnlySpan<byte> table, int number, LogFileSizes sizes)
    {
        if (!HasChecksum(table, sizes.StartOf(number)) || BinaryPrimitives.ReadUInt64LittleEndian(table) != Magic
            || BinaryPrimitives.ReadInt32LittleEndian(table[FrameBytesAt..]) != sizes.FrameBytes
            || BinaryPrimitives.ReadInt32LittleEndian(table[FrameCountAt..]) != sizes.FramesPerFile)
            return null;
        var offsets = new int[sizes.FramesPerFile + 1];
        offsets[0] = table.Length;
        for (var i = 0; i < sizes.FramesPerFile; i++)
        {
            offsets[i + 1] = BinaryPrimitives.ReadInt32LittleEndian(table[(FrameEndsAt + i * sizeof(int))..]);
            var length = (long)offsets[i + 1] - offsets[i];
            if (length <= ChecksumBytes || length > StoredFrameBytesMax(sizes)) return null;
        }

        return offsets;
    }

    /// <returns>The length of the stored frame.</returns>
    public static int EncodeFrame(Compressor compressor, ReadOnlySpan<byte> content, long address, Span<byte> stored)
    {
        var length = compressor.Wrap(content, stored[..^ChecksumBytes]) + ChecksumBytes;
        WriteChecksum(stored[..length], address);
        return length;
    }

    /// <summary>Fills <paramref name="content"/>. Returns false if the frame is corrupt.</summary>
    public static bool TryDecodeFrame(ReadOnlySpan<byte> stored, long address, Span<byte> content)
    {
        if (!HasChecksum(stored, address)) return false;
        if (!Decompressors.TryTake(out var decompressor)) decompressor = new Decompressor();
        try
        {
            return decompressor.Unwrap(stored[..^ChecksumBytes], content) == content.Length;
        }
        catch (ZstdException)
        {
            return false;
        }
        finally
        {
            Decompressors.Add(decompressor);
        }
    }

    private static void WriteChecksum(Span<byte> part, long address) =>
        BinaryPrimitives.WriteUInt32LittleEndian(part[^ChecksumBytes..], ChecksumOf(part, address));

    private static bool HasChecksum(ReadOnlySpan<byte> part, long address) =>
        BinaryPrimitives.ReadUInt32LittleEndian(part[^ChecksumBytes..]) == ChecksumOf(part, address);

    private static uint ChecksumOf(ReadOnlySpan<byte> part, long address) =>
        Crc32C.Append(Crc32C.Append(0, (ulong)address), part[..^ChecksumBytes]);
}
