using System.Buffers.Binary;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// The checksum with which each part of a compressed log file ends. It also covers the part's log address, so that data
/// in the wrong place is detected.
/// </summary>
internal static class PartChecksum
{
    public const int Bytes = sizeof(uint);

    public static void Write(Span<byte> part, long address) =>
        BinaryPrimitives.WriteUInt32LittleEndian(part[^Bytes..], Of(part, address));

    public static bool Matches(ReadOnlySpan<byte> part, long address) =>
        part.Length >= Bytes && BinaryPrimitives.ReadUInt32LittleEndian(part[^Bytes..]) == Of(part, address);

    private static uint Of(ReadOnlySpan<byte> part, long address) =>
        Crc32C.Append(Crc32C.Append(0, (ulong)address), part[..^Bytes]);
}
