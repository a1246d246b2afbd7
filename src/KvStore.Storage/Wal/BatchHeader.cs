namespace KvStore.Storage.Wal;

/// <summary>
/// The first 64 bytes of a batch, with their own checksum. A batch is written only after the previous batch was synced,
/// so a valid header proves that all earlier batches were durable, even if its own body is torn.
/// </summary>
internal readonly record struct BatchHeader(ulong WalId, ulong Segment, ulong Sequence, ulong Floor, uint Block,
    uint BodyBytes, uint Records, uint BodyChecksum, ushort Version)
{
    private const uint BodyBytesMax = int.MaxValue - 2 * WalFormat.BlockBytes;

    /// <summary>The size of the batch on disk, including header and padding.</summary>
    public int TotalBytes => WalFormat.Align(WalFormat.BatchHeaderBytes + (long)BodyBytes);

    /// <summary>
    /// Whether the batch contains only a Seal record, which proves that the preceding batch was synced. In version
    /// 1, the body's size identifies it, because no other record is as short.
    /// </summary>
    public bool IsSeal => Records == 1 && (Version == WalFormat.Version || BodyBytes == WalFormat.RecordHeaderBytes);

    public void Write(Span<byte> at, uint seed)
    {
        WalFormat.Put32(at, WalFormat.BatchMagic);
        WalFormat.Put16(at[4..], Version);
        WalFormat.Put16(at[6..], 0);
        WalFormat.Put64(at[8..], WalId);
        WalFormat.Put64(at[16..], Segment);
        WalFormat.Put64(at[24..], Sequence);
        WalFormat.Put64(at[32..], Floor);
        WalFormat.Put32(at[40..], Block);
        WalFormat.Put32(at[44..], BodyBytes);
        WalFormat.Put32(at[48..], Records);
        WalFormat.Put32(at[52..], BodyChecksum);
        WalFormat.Put32(at[56..], 0);
        WalFormat.Put32(at[60..], Crc32C.Append(seed, at[..60]));
    }

    /// <summary>
    /// Parses a header, and returns whether it is intact and belongs to this WAL. The body is not checked.
    /// </summary>
    public static bool TryRead(ReadOnlySpan<byte> at, uint seed, out BatchHeader header)
    {
        header = default;
        if (at.Length < WalFormat.BatchHeaderBytes || WalFormat.Get32(at) != WalFormat.BatchMagic) return false;
        if (WalFormat.Get32(at[60..]) != Crc32C.Append(seed, at[..60])) return false;
        header = new BatchHeader(WalFormat.Get64(at[8..]), WalFormat.Get64(at[16..]), WalFormat.Get64(at[24..]),
            WalFormat.Get64(at[32..]),
            WalFormat.Get32(at[40..]), WalFormat.Get32(at[44..]), WalFormat.Get32(at[48..]), WalFormat.Get32(at[52..]),
            WalFormat.Get16(at[4..]));
        // No writer produces values outside these limits, and arithmetic on such values would overflow.
        return header is { BodyBytes: <= BodyBytesMax, Segment: > 0 and < uint.MaxValue };
    }

    /// <summary>
    /// Reads the WAL id and the format version from a header whose checksum is valid for that id. This distinguishes a
    /// file of another WAL from a corrupt file.
    /// </summary>
    public static bool TryReadOwner(ReadOnlySpan<byte> at, out ulong walId, out ushort version)
    {
        walId = 0;
        version = 0;
        if (at.Length < WalFormat.BatchHeaderBytes || WalFormat.Get32(at) != WalFormat.BatchMagic) return false;
        walId = WalFormat.Get64(at[8..]);
        version = WalFormat.Get16(at[4..]);
        return WalFormat.Get32(at[60..]) == Crc32C.Append(WalFormat.SeedOf(walId), at[..60]);
    }

    /// <summary>Whether the batch is complete and its body and padding match the checksum.</summary>
    public bool BodyMatches(ReadOnlySpan<byte> batch, uint seed) =>
        batch.Length >= TotalBytes
            && Crc32C.Append(seed, batch[WalFormat.BatchHeaderBytes..TotalBytes]) == BodyChecksum;
}
