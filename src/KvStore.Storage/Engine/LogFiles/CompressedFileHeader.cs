using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using ZstdSharp.Unsafe;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// The block table and the dictionary of a compressed log file, which are needed to decode any of its frames
/// (docs/internals/formats/engine.md). The handle is the dictionary in native memory, so a reader must hold a reference
/// while it decodes. Thread-safe after it has been loaded.
/// </summary>
internal sealed unsafe class CompressedFileHeader : SafeHandle
{
    /// <summary>"KVZLOG00" read as little-endian. The format version is added to its last digit.</summary>
    private const ulong Magic = 0x3030474F_4C5A564BUL;
    private const int VersionShift = 56, BlockBytesAt = 8, BlockCountAt = 12, EndsAt = 16;

    /// <summary>The idle decompression contexts, each of which is expensive to create. They are never freed.</summary>
    private static readonly ConcurrentBag<nint> Contexts = [];

    /// <summary>The file offset of each part that follows the table, and then the length of the file.</summary>
    private readonly int[] _offsets;

    private CompressedFileHeader(CompressedFormat format, int[] offsets) : base(0, ownsHandle: true) =>
        (Format, _offsets) = (format, offsets);

    public CompressedFormat Format { get; }

    /// <summary>The file offset of each block, followed by the length of the file.</summary>
    public ReadOnlySpan<int> BlockOffsets => _offsets.AsSpan(DictionariesOf(Format));

    /// <summary>The position of the dictionary and its checksum in the file. Format 1 has none.</summary>
    public (int Offset, int Length) Dictionary => (_offsets[0], BlockOffsets[0] - _offsets[0]);

    public long MemoryBytes => _offsets.Length * sizeof(int) + (long)Methods.ZSTD_sizeof_DDict((ZSTD_DDict_s*)handle);

    public override bool IsInvalid => handle == 0;

    public static int TableBytes(CompressedFormat format, LogFileSizes sizes) =>
        EndsAt + (DictionariesOf(format) + sizes.BlocksPerFile) * sizeof(int) + PartChecksum.Bytes;

    /// <summary>Returns the length of a header, which is the file offset of the first block.</summary>
    public static int LengthOf(CompressedFormat format, int dictionaryBytes, LogFileSizes sizes) =>
        TableBytes(format, sizes) + DictionariesOf(format) * (dictionaryBytes + PartChecksum.Bytes);

    /// <param name="blockEnds">The file offset at which each block ends.</param>
    public static byte[] Encode(CompressedFormat format, ReadOnlySpan<byte> dictionary, ReadOnlySpan<int> blockEnds,
        int number, LogFileSizes sizes)
    {
        var (header, tableBytes) = (new byte[LengthOf(format, dictionary.Length, sizes)], TableBytes(format, sizes));
        BinaryPrimitives.WriteUInt64LittleEndian(header, Magic + ((ulong)format << VersionShift));
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(BlockBytesAt), sizes.BlockBytes);
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(BlockCountAt), blockEnds.Length);
        var ends = blockEnds;
        if (format == CompressedFormat.SmallFrames)
        {
            ends = (int[])[header.Length, .. blockEnds];
            dictionary.CopyTo(header.AsSpan(tableBytes));
            PartChecksum.Write(header.AsSpan(tableBytes), sizes.StartOf(number));
        }

        for (var i = 0; i < ends.Length; i++)
            BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(EndsAt + i * sizeof(int)), ends[i]);
        PartChecksum.Write(header.AsSpan(0, tableBytes), sizes.StartOf(number));
        return header;
    }

    /// <summary>Returns null if the table is corrupt or has an unknown format.</summary>
    /// <param name="start">The start of the file, with the length of the longest format's table.</param>
    public static CompressedFileHeader? DecodeTable(ReadOnlySpan<byte> start, int number, LogFileSizes sizes)
    {
        var magic = BinaryPrimitives.ReadUInt64LittleEndian(start);
        var format = (CompressedFormat)((magic - Magic) >> VersionShift);
        if (!Enum.IsDefined(format) || magic != Magic + ((ulong)format << VersionShift)) return null;
        var table = start[..TableBytes(format, sizes)];
        if (!PartChecksum.Matches(table, sizes.StartOf(number))
            || BinaryPrimitives.ReadInt32LittleEndian(table[BlockBytesAt..]) != sizes.BlockBytes
            || BinaryPrimitives.ReadInt32LittleEndian(table[BlockCountAt..]) != sizes.BlocksPerFile)
            return null;
        var offsets = new int[DictionariesOf(format) + sizes.BlocksPerFile + 1];
        var lengthMax = BlockEncoder.StoredBytesMax(sizes);
        offsets[0] = table.Length;
        for (var i = 1; i < offsets.Length; i++)
        {
            offsets[i] = BinaryPrimitives.ReadInt32LittleEndian(table[(EndsAt + (i - 1) * sizeof(int))..]);
            var length = (long)offsets[i] - offsets[i - 1];
            if (length < PartChecksum.Bytes || length > lengthMax) return null;
        }

        return new CompressedFileHeader(format, offsets);
    }

    /// <summary>Loads the bytes at <see cref="Dictionary"/>. Returns false if they are corrupt.</summary>
    public bool TryLoadDictionary(ReadOnlySpan<byte> stored, long address)
    {
        if (!PartChecksum.Matches(stored, address)) return false;
        if (stored.Length == PartChecksum.Bytes) return true;
        fixed (byte* bytes = stored)
            SetHandle((nint)Methods.ZSTD_createDDict(bytes, (nuint)(stored.Length - PartChecksum.Bytes)));
        return !IsInvalid;
    }

    /// <summary>Fills <paramref name="content"/>. Returns false if the frame is corrupt.</summary>
    public bool TryDecodeFrame(ReadOnlySpan<byte> stored, long address, Span<byte> content)
    {
        if (!PartChecksum.Matches(stored, address)) return false;
        if (!Contexts.TryTake(out var context)) context = (nint)Methods.ZSTD_createDCtx();
        if (context == 0) throw new InsufficientMemoryException("no memory is left for a decompression context");
        nuint length;
        fixed (byte* from = stored, to = content)
            length = Methods.ZSTD_decompress_usingDDict((ZSTD_DCtx_s*)context, to, (nuint)content.Length, from,
                (nuint)(stored.Length - PartChecksum.Bytes), (ZSTD_DDict_s*)handle);
        Contexts.Add(context);
        return length == (nuint)content.Length;
    }

    protected override bool ReleaseHandle() => Methods.ZSTD_freeDDict((ZSTD_DDict_s*)handle) == 0;

    private static int DictionariesOf(CompressedFormat format) => format == CompressedFormat.SmallFrames ? 1 : 0;
}
