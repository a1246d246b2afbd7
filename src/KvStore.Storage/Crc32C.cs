using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace KvStore.Storage;

/// <summary>CRC-32C (Castagnoli, reflected 0x82F63B78). It uses the CPU's CRC instruction where available.</summary>
public static class Crc32C
{
    /// <summary>
    /// The length of each of three interleaved lanes. The CRC instruction has a latency of three cycles and a
    /// throughput of one per cycle, so three lanes take as long as one. The smallest WAL batch has a body of six lanes.
    /// </summary>
    private const int LaneBytes = 672;
    /// <summary>
    /// The factors that shift a checksum by one lane and by two lanes: x^(8n - 33) modulo the polynomial, reflected,
    /// where n is the number of bytes.
    /// </summary>
    private const uint OneLane = 0xCEC3662E, TwoLanes = 0xC9C8B782;

    /// <summary>
    /// Extends the checksum <paramref name="seed"/> with <paramref name="data"/>. A seed of 0 is the checksum of the
    /// empty sequence.
    /// </summary>
    public static uint Append(uint seed, ReadOnlySpan<byte> data)
    {
        uint crc = ~seed;
        ref byte start = ref MemoryMarshal.GetReference(data);
        int position = 0;
        if (Pclmulqdq.IsSupported && Sse42.X64.IsSupported)
            for (; position <= data.Length - 3 * LaneBytes;
                 position += 3 * LaneBytes)
                crc = AppendLanes(crc, ref Unsafe.Add(ref start, position));
        for (; position <= data.Length - sizeof(ulong); position += sizeof(ulong))
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref start, position)));
        for (; position < data.Length; position++)
            crc = BitOperations.Crc32C(crc, data[position]);
        return ~crc;
    }

    private static uint AppendLanes(uint crc, ref byte start)
    {
        ulong first = crc, second = 0, third = 0;
        for (int position = 0; position < LaneBytes; position += sizeof(ulong))
        {
            ref byte at = ref Unsafe.Add(ref start, position);
            first = Sse42.X64.Crc32(first, Unsafe.ReadUnaligned<ulong>(ref at));
            second = Sse42.X64.Crc32(second, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref at, LaneBytes)));
            third = Sse42.X64.Crc32(third, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref at, 2 * LaneBytes)));
        }
        return (uint)(third ^ Sse42.X64.Crc32(0, Product(first, TwoLanes) ^ Product(second, OneLane)));
    }

    private static ulong Product(ulong checksum, uint factor) =>
        Pclmulqdq.CarrylessMultiply(Vector128.CreateScalar(checksum), Vector128.CreateScalar((ulong)factor), 0)
            .ToScalar();

    public static uint Append(uint seed, ulong value) => ~BitOperations.Crc32C(~seed, value);

    public static uint Of(ReadOnlySpan<byte> data) => Append(0, data);
}
