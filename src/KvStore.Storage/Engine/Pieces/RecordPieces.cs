using KvStore.Raft;

namespace KvStore.Storage.Engine.Pieces;

/// <summary>
/// The layout of a record that is stored in pieces (docs/internals/formats/engine.md). Each piece is an ordinary record
/// under an id of its own. Its key is its share of the large record's head, which is the header and the key, so the
/// stored index holds the head. Its value is its share of the rest.
/// </summary>
internal static class RecordPieces
{
    /// <summary>A share of the head must fit the two bytes of a key's length.</summary>
    public const int PieceBytes = 60 << 10;

    /// <summary>No record before cluster version 4 is larger, and a record of this size fits a log page.</summary>
    private const int WholeBytesMax = 3584 << 10;

    /// <summary>A stay is a log index, which leaves its upper bits for the number of a piece.</summary>
    private const int NumberShift = 48;

    public static bool AreNeededFor(ReadOnlySpan<byte> record) => record.Length > PieceBytes
        && (record.Length > WholeBytesMax || StoredRecord.HasLongKey(record));

    public static int CountFor(int bytes) => (bytes + PieceBytes - 1) / PieceBytes;

    /// <summary>The number of a piece, from 1, or 0 for a record that is stored whole.</summary>
    public static int NumberOf(in RecordId id) => (int)(id.Stay.Value >> NumberShift);

    /// <summary>The number is also added to the sub, which spreads the pieces over the hash table.</summary>
    public static RecordId IdOf(in RecordId record, int number) =>
        new(new Stay(record.Stay.Value | (ulong)number << NumberShift), record.Revision, record.Sub + (uint)number);

    /// <summary>The id of the record that a piece belongs to.</summary>
    public static RecordId OwnerOf(in RecordId piece) =>
        new(new Stay(piece.Stay.Value & ((1UL << NumberShift) - 1)), piece.Revision, piece.Sub - (uint)NumberOf(piece));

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
    /// <exception cref="RecordDamagedException">The first piece is corrupted.</exception>
    public static RecordId[] IdsAfter(byte[] first, RecordId record) =>
    [
        .. Enumerable.Range(2, CountFor((int)StoredRecord.Parse(first, IdOf(record, 1)).Version) - 1)
            .Select(number => IdOf(record, number)),
    ];

    /// <summary>Returns the record, whose own checksum covers all shares, or null if a piece is missing.</summary>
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
