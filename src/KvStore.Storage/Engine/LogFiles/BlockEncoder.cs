using System.Numerics;
using ZstdSharp;
using ZstdSharp.Unsafe;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>Compresses the blocks of one log file (docs/internals/formats/engine.md). Not thread-safe.</summary>
internal sealed class BlockEncoder(CompressedFormat format, LogFileSizes sizes) : IDisposable
{
    /// <summary>The zstd compression level. Higher levels save little more on frames of this size.</summary>
    private const int Level = 1;
    /// <summary>A dictionary consists of this many excerpts, which are chosen by their substrings of 8 bytes.</summary>
    private const int Excerpts = 32, SubstringBytes = 8;

    private readonly Compressor _compressor = new(Level);

    /// <summary>Empty in format 1, and if the samples were unfit for training.</summary>
    public byte[] Dictionary { get; private set; } = [];

    public static int StoredBytesMax(LogFileSizes sizes) => FrameTable.BytesFor(sizes.FramesPerBlockMax)
        + sizes.BlockBytes + sizes.FramesPerBlockMax * (Compressor.GetCompressBound(0) + PartChecksum.Bytes)
        + Compressor.GetCompressBound(sizes.BlockBytes) - sizes.BlockBytes;

    /// <summary>Trains the file's dictionary, if the format has one. It must precede the first block.</summary>
    public unsafe void Train(ReadOnlySpan<byte> samples)
    {
        if (format == CompressedFormat.WholeBlocks) return;
        var (trained, lengths) = (new byte[sizes.DictionaryBytesMax], new nuint[samples.Length / sizes.FrameBytes]);
        Array.Fill(lengths, (nuint)sizes.FrameBytes);
        // Fixed parameters avoid the search for the best ones, which trains many dictionaries.
        var parameters = new ZDICT_fastCover_params_t
        {
            k = (uint)(trained.Length / Excerpts), d = SubstringBytes,
            f = (uint)BitOperations.Log2((uint)samples.Length),
            zParams = new ZDICT_params_t { compressionLevel = Level },
        };
        nuint length;
        fixed (void* target = trained, source = samples)
        fixed (nuint* sourceLengths = lengths)
            length = Methods.ZDICT_trainFromBuffer_fastCover(target, (nuint)trained.Length, source, sourceLengths,
                (uint)lengths.Length, parameters);
        if (Methods.ZDICT_isError(length)) return;
        Dictionary = trained[..(int)length];
        _compressor.SetParameter(ZSTD_cParameter.ZSTD_c_dictIDFlag, 0);
        _compressor.LoadDictionary(Dictionary);
    }

    /// <param name="recordStarts">The log addresses at which records begin in the block, in ascending order.</param>
    /// <returns>The length of the stored block.</returns>
    public int Encode(ReadOnlySpan<byte> block, long address, ReadOnlySpan<long> recordStarts, Span<byte> stored)
    {
        if (format == CompressedFormat.WholeBlocks) return EncodeFrame(block, address, stored);
        Span<int> contentEnds = stackalloc int[sizes.FramesPerBlockMax];
        contentEnds = contentEnds[..CutIntoFrames(address, recordStarts, contentEnds)];
        Span<int> storedEnds = stackalloc int[contentEnds.Length];
        var length = FrameTable.BytesFor(contentEnds.Length);
        for (var (i, start) = (0, 0); i < contentEnds.Length; start = contentEnds[i++])
            storedEnds[i] = length += EncodeFrame(block[start..contentEnds[i]], address + start, stored[length..]);
        var firstRecordAt = recordStarts.IsEmpty ? block.Length : (int)(recordStarts[0] - address);
        FrameTable.Write(stored, address, firstRecordAt, contentEnds, storedEnds);
        return length;
    }

    /// <returns>The length of the stored frame.</returns>
    public int EncodeFrame(ReadOnlySpan<byte> content, long address, Span<byte> stored)
    {
        var length = _compressor.Wrap(content, stored[..^PartChecksum.Bytes]) + PartChecksum.Bytes;
        PartChecksum.Write(stored[..length], address);
        return length;
    }

    public void Dispose() => _compressor.Dispose();

    /// <summary>Ends a frame before each record that would make it too large.</summary>
    /// <returns>The number of frames.</returns>
    private int CutIntoFrames(long address, ReadOnlySpan<long> recordStarts, Span<int> ends)
    {
        var (count, frameStart) = (0, 0);
        for (var i = 0; i < recordStarts.Length; i++)
        {
            var start = (int)(recordStarts[i] - address);
            var end = i + 1 < recordStarts.Length ? (int)(recordStarts[i + 1] - address) : sizes.BlockBytes;
            if (start > frameStart && end - frameStart > sizes.FrameBytes) ends[count++] = frameStart = start;
        }

        ends[count] = sizes.BlockBytes;
        return count + 1;
    }
}
