using KvStore.Raft;

namespace KvStore.Storage.Engine.Pieces;

/// <summary>
/// The layout of a large record that is stored in pieces (docs/internals/formats/engine.md). Each piece is an ordinary
/// record with its own id. The large record's header and key are distributed over the keys of the pieces, so the stored
/// index contains them. The remaining bytes are distributed over the values of the pieces.
/// </summary>
internal static class RecordPieces
{
    /// <summary>
    /// The size of a piece. It must fit into the two-byte key length, because a whole piece can be stored as a key.
    /// </summary>
    public const int PieceBytes = 60 << 10;

    /// <summary>
    /// The largest record that is stored whole. It fits into a log page, and no record before cluster version 4 is
    /// larger.
    /// </summary>
    private const int WholeBytesMax = 3584 << 10;

    /// <summary>
    /// A range incarnation is a Raft log index, so its upper bits are free to hold the number of a piece.
    /// </summary>
    private const int NumberShift = 48;

    public static bool AreNeededFor(ReadOnlySpan<byte> record) => record.Length > PieceBytes
        && (record.Length > WholeBytesMax || StoredRecord.HasLongKey(record));

    public static int CountFor(int bytes) => (bytes + PieceBytes - 1) / PieceBytes;

    /// <summary>The number of a piece, from 1, or 0 for a record that is stored whole.</summary>
    public static int NumberOf(in RecordId id) => (int)(id.Incarnation.Value >> NumberShift);

    /// <summary>
    /// Returns the id of a piece. Its number is also added to the sub-revision, which spreads the pieces over the hash
    /// table.
    /// </summary>
    public static RecordId IdOf(in RecordId record, int number) =>
        new(new RangeIncarnation(record.Incarnation.Value | (ulong)number << NumberShift), record.Revision, record.Sub
            + (uint)number);

    /// <summary>The id of the record that a piece belongs to.</summary>
    public static RecordId OwnerOf(in RecordId piece) =>
        new(new RangeIncarnation(piece.Incarnation.Value & ((1UL << NumberShift) - 1)), piece.Revision,
            piece.Sub - (uint)NumberOf(piece));

    public static void Append(IRecordStore store, in RecordId id, ReadOnlySpan<byte> record)
    {
        Invariant.That(NumberOf(id) == 0, "a stay leaves room for the number of a piece");
        var buffer = new byte[StoredRecord.HeaderBytes + PieceBytes];
        var state = new KeyState(default, id.Revision, Version: (ulong)record.Length, Lease: 0);
        int headBytes = StoredRecord.HeadBytesOf(record);
        for (int at = 0, number = 1; at < record.Length; at += PieceBytes, number++)
        {
            var share = record.Slice(at, Math.Min(PieceBytes, record.Length - at));
            var piece = buffer.AsSpan(0, StoredRecord.HeaderBytes + share.Length);
            int ofHead = Math.Clamp(headBytes - at, 0, share.Length);
            StoredRecord.Write(piece, IdOf(id, number), state, RecordKind.Value, share[..ofHead], share[ofHead..], 0);
            store.Append(IdOf(id, number), piece);
        }
    }

    /// <summary>The ids of the pieces that follow the first one.</summary>
    /// <exception cref="RecordCorruptException">The first piece is corrupted.</exception>
    public static RecordId[] IdsAfter(byte[] first, RecordId record) =>
    [
        .. Enumerable.Range(2, CountFor((int)StoredRecord.Parse(first, IdOf(record, 1)).Version) - 1)
            .Select(number => IdOf(record, number)),
    ];

    /// <summary>
    /// Returns the joined record, whose own checksum covers all pieces, or null if a piece is missing.
    /// </summary>
    public static byte[]? Join(byte[] first, ReadOnlySpan<byte[]?> others)
    {
        int length = ShareOf(first).Length;
        foreach (byte[]? piece in others)
        {
            if (piece is null) return null;
            length += ShareOf(piece).Length;
        }
        byte[] record = GC.AllocateUninitializedArray<byte>(length);
        ShareOf(first).CopyTo(record);
        int at = ShareOf(first).Length;
        foreach (byte[]? piece in others)
        {
            ShareOf(piece!).CopyTo(record.AsSpan(at));
            at += ShareOf(piece!).Length;
        }
        return record;
    }

    private static ReadOnlySpan<byte> ShareOf(byte[] piece) =>
        piece.AsSpan(Math.Min(StoredRecord.HeaderBytes, piece.Length));
}
