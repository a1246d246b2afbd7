namespace KvStore.Storage.Engine.Pieces;

/// <summary>
/// Reassembles the header and key of each large record from the keys of its pieces. Reclaim steps leave pieces in any
/// order and in several copies, and may have dropped only some pieces of a dead record.
/// </summary>
internal sealed class RecordHeaderAssembler
{
    private readonly Dictionary<RecordId, SortedList<int, byte[]>> _incomplete = [];

    /// <summary>
    /// Adds a piece. Returns the header and key of the piece's record if they are now complete, and otherwise null.
    /// </summary>
    public byte[]? Add(in RecordId piece, ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty) return null;
        var owner = RecordPieces.OwnerOf(piece);
        if (!_incomplete.TryGetValue(owner, out var shares)) _incomplete.Add(owner, shares = []);
        shares[RecordPieces.NumberOf(piece)] = key.ToArray();
        if (shares.Keys[^1] != shares.Count || shares[1].Length < StoredRecord.HeaderBytes) return null;
        int length = StoredRecord.HeadBytesOf(shares[1]);
        if (shares.Values.Sum(share => share.Length) != length) return null;
        _incomplete.Remove(owner);
        var (head, at) = (new byte[length], 0);
        foreach (byte[] share in shares.Values)
        {
            share.CopyTo(head, at);
            at += share.Length;
        }
        return head;
    }
}
