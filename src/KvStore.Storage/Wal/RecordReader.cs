using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Enumerates the records of one batch whose checksum has been verified. <see cref="Next"/> throws an
/// <see cref="InvalidDataException"/> if a record is malformed.
/// </summary>
internal ref struct RecordReader(ReadOnlySpan<byte> batch, BatchHeader header)
{
    private readonly ReadOnlySpan<byte> _batch = batch;
    private readonly int _end = WalFormat.BatchHeaderBytes + (int)header.BodyBytes;
    private int _next = WalFormat.BatchHeaderBytes;
    private ReadOnlySpan<byte> _seal;

    public WalRecordKind Kind { get; private set; }
    public GroupId Group { get; private set; }
    /// <summary>The first index of an Entries record, or the index of a Compacted or Reset record.</summary>
    public LogIndex Index { get; private set; }
    public Term Term { get; private set; }
    public int EntryCount { get; private set; }
    /// <summary>
    /// For a Removed record, the generation up to which the group's slot in the votes file is invalid.
    /// </summary>
    public ulong VoteGeneration { get; private set; }
    /// <summary>For an Entries record, the offset of its first entry from the start of the batch.</summary>
    public int EntriesStart { get; private set; }

    public bool Next()
    {
        if (_next >= _end) return false;
        ReadOnlySpan<byte> at = _batch[_next.._end];
        if (at.Length < WalFormat.RecordHeaderBytes
            || WalFormat.Get32(at[4..]) > at.Length - WalFormat.RecordHeaderBytes)
            throw new InvalidDataException("a record exceeds its batch");
        int bytes = checked((int)WalFormat.Get32(at[4..]));
        ReadOnlySpan<byte> body = at.Slice(WalFormat.RecordHeaderBytes, bytes);
        Kind = (WalRecordKind)at[0];
        Group = new GroupId(WalFormat.Get64(at[8..]));
        ReadBody(body);
        if (Index.Value > long.MaxValue) throw new InvalidDataException($"a record has the index {Index}");
        EntriesStart = _next + WalFormat.RecordHeaderBytes + WalFormat.EntriesPrefixBytes;
        _next += WalFormat.RecordHeaderBytes + bytes;
        return true;
    }

    /// <summary>Returns the content of a Seal record, or null if it has none, as in version 1.</summary>
    public readonly (ulong Since, List<LogEnd> Listed)? ReadSeal()
    {
        if (_seal.IsEmpty) return null;

        List<LogEnd> listed = [];
        for (ReadOnlySpan<byte> at = _seal[WalFormat.SealPrefixBytes..]; !at.IsEmpty; at = at[WalFormat.LogEndBytes..])
            listed.Add(new LogEnd(new GroupId(WalFormat.Get64(at)), new LogIndex(WalFormat.Get64(at[8..])),
                new Term(WalFormat.Get64(at[16..]))));
        return (WalFormat.Get64(_seal), listed);
    }

    private void ReadBody(ReadOnlySpan<byte> body)
    {
        switch (Kind)
        {
            case WalRecordKind.Entries
                when body.Length >= WalFormat.EntriesPrefixBytes && WalFormat.Get32(body[8..]) <= body.Length:
                Index = new LogIndex(WalFormat.Get64(body));
                EntryCount = checked((int)WalFormat.Get32(body[8..]));
                break;
            case WalRecordKind.Compacted or WalRecordKind.Reset when body.Length == WalFormat.MarkBytes:
                Index = new LogIndex(WalFormat.Get64(body));
                Term = new Term(WalFormat.Get64(body[8..]));
                break;
            case WalRecordKind.Removed when body.Length == WalFormat.RemovedBytes:
                VoteGeneration = WalFormat.Get64(body);
                break;
            case WalRecordKind.Seal
                when body.IsEmpty || body.Length % WalFormat.LogEndBytes == WalFormat.SealPrefixBytes:
                _seal = body;
                break;
            default:
                throw new InvalidDataException($"a record of kind {(int)Kind} with {body.Length} bytes is invalid");
        }
    }
}
