using System.Buffers.Binary;

namespace KvStore.Storage.Wal;

/// <summary>
/// The constants of the WAL's file format (docs/internals/formats/wal.md). A golden test guards them against changes.
/// </summary>
internal static class WalFormat
{
    /// <summary>
    /// Batches start and end on multiples of this size, so that a new batch never shares a sector with an acknowledged
    /// batch.
    /// </summary>
    public const int BlockBytes = 4096;
    public const int BatchHeaderBytes = 64;
    public const int RecordHeaderBytes = 16;
    /// <summary>
    /// The size of the first index and the entry count, which follow the header of an Entries record.
    /// </summary>
    public const int EntriesPrefixBytes = 16;
    public const int EntryHeaderBytes = 20;
    /// <summary>The size of the index and the term, which follow the header of a Compacted or Reset record.</summary>
    public const int MarkBytes = 16;
    public const int RemovedBytes = 8;
    /// <summary>The size of the batch number that begins a Seal record, and of each log end that follows it.</summary>
    public const int SealPrefixBytes = 8, LogEndBytes = 24;
    public const uint BatchMagic = 0x4257564B; // "KVWB"
    /// <summary>The version of a batch that begins with a Seal record which lists log ends.</summary>
    public const ushort Version = 2;
    /// <summary>
    /// The version of a segment's first batch, which has no such record. Earlier releases check only this version, and
    /// skip the content of Seal records, so they can still read the WAL.
    /// </summary>
    public const ushort HeadVersion = 1;
    public const string SegmentSuffix = ".wal";
    public const string VotesName = "votes";
    public const string RepairCommand = "kvctl node replace";

    /// <summary>
    /// Returns the seed for all checksums of a WAL, which makes the files of another WAL fail verification.
    /// </summary>
    public static uint SeedOf(ulong walId) => Crc32C.Append(0, walId);

    public static int Align(long bytes) => checked((int)((bytes + BlockBytes - 1) / BlockBytes * BlockBytes));

    public static void Put16(Span<byte> at, ushort value) => BinaryPrimitives.WriteUInt16LittleEndian(at, value);
    public static void Put32(Span<byte> at, uint value) => BinaryPrimitives.WriteUInt32LittleEndian(at, value);
    public static void Put64(Span<byte> at, ulong value) => BinaryPrimitives.WriteUInt64LittleEndian(at, value);
    public static ushort Get16(ReadOnlySpan<byte> at) => BinaryPrimitives.ReadUInt16LittleEndian(at);
    public static uint Get32(ReadOnlySpan<byte> at) => BinaryPrimitives.ReadUInt32LittleEndian(at);
    public static ulong Get64(ReadOnlySpan<byte> at) => BinaryPrimitives.ReadUInt64LittleEndian(at);
}
