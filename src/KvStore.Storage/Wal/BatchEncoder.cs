using System.Runtime.InteropServices;
using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Builds one batch in a reused, block-aligned buffer. Each payload is copied once, and no memory is allocated per
/// entry.
/// </summary>
internal sealed unsafe class BatchEncoder : IDisposable
{
    /// <summary>
    /// If a huge entry has grown the buffer beyond this size, the buffer is shrunk before the next batch.
    /// </summary>
    private const int KeptBytesMax = 16 << 20;

    private readonly ulong _walId;
    private readonly uint _seed;
    private byte* _buffer;
    private int _capacity;
    private int _length;
    private uint _records;
    private bool _hasSeal;
    /// <summary>The offset of the Entries record that is being written, or 0 if there is none.</summary>
    private int _openRecord;
    private int _openEntries;

    public BatchEncoder(ulong walId)
    {
        _walId = walId;
        _seed = WalFormat.SeedOf(walId);
        EnsureRoom(64 << 10);
        Begin();
    }

    /// <summary>The size that the batch would have on disk if it were finished now.</summary>
    public int TotalBytes => WalFormat.Align(_length);
    /// <summary>Whether the batch has no record besides its Seal record.</summary>
    public bool IsEmpty => _records == (_hasSeal ? 1 : 0);
    /// <summary>The offset of the next byte from the start of the batch.</summary>
    public int Position => _length;

    public void Begin()
    {
        if (_capacity > KeptBytesMax) Resize(KeptBytesMax);
        _length = WalFormat.BatchHeaderBytes;
        _records = 0;
        _hasSeal = false;
        _openRecord = 0;
    }

    public void BeginEntries(GroupId group, LogIndex first)
    {
        _openRecord = _length;
        _openEntries = 0;
        Span<byte> at = Take(WalFormat.RecordHeaderBytes + WalFormat.EntriesPrefixBytes);
        WriteRecordHeader(at, WalRecordKind.Entries, group, 0);
        WalFormat.Put64(at[16..], first.Value);
        WalFormat.Put64(at[24..], 0);
    }

    public void AddEntry(GroupId group, Entry entry)
    {
        EntryCodec.Write(Take(EntryCodec.BytesOf(entry)), group, entry, _seed);
        _openEntries++;
    }

    public void EndEntries()
    {
        Invariant.That(_openRecord != 0 && _openEntries > 0);
        Span<byte> at = new(_buffer + _openRecord, WalFormat.RecordHeaderBytes + WalFormat.EntriesPrefixBytes);
        WalFormat.Put32(at[4..], (uint)(_length - _openRecord - WalFormat.RecordHeaderBytes));
        WalFormat.Put32(at[24..], (uint)_openEntries);
        _openRecord = 0;
        _records++;
    }

    public void AddMark(WalRecordKind kind, GroupId group, LogIndex index, Term term)
    {
        Span<byte> at = Take(WalFormat.RecordHeaderBytes + WalFormat.MarkBytes);
        WriteRecordHeader(at, kind, group, WalFormat.MarkBytes);
        WalFormat.Put64(at[16..], index.Value);
        WalFormat.Put64(at[24..], term.Value);
        _records++;
    }

    public void AddRemoved(GroupId group, ulong voteGeneration)
    {
        Span<byte> at = Take(WalFormat.RecordHeaderBytes + WalFormat.RemovedBytes);
        WriteRecordHeader(at, WalRecordKind.Removed, group, WalFormat.RemovedBytes);
        WalFormat.Put64(at[16..], voteGeneration);
        _records++;
    }

    /// <summary>Begins the batch's first record. Call <see cref="AddLogEnd"/> for each of the log ends next.</summary>
    public void BeginSeal(ulong since, int logEnds)
    {
        Invariant.That(_records == 0);
        Span<byte> at = Take(WalFormat.RecordHeaderBytes + WalFormat.SealPrefixBytes);
        WriteRecordHeader(at, WalRecordKind.Seal, default, WalFormat.SealPrefixBytes + logEnds * WalFormat.LogEndBytes);
        WalFormat.Put64(at[16..], since);
        _hasSeal = true;
        _records++;
    }

    public void AddLogEnd(LogEnd end)
    {
        Span<byte> at = Take(WalFormat.LogEndBytes);
        WalFormat.Put64(at, end.Group.Value);
        WalFormat.Put64(at[8..], end.Index.Value);
        WalFormat.Put64(at[16..], end.Term.Value);
    }

    /// <summary>
    /// Completes the batch and returns its bytes, which are valid until the next <see cref="Begin"/>.
    /// </summary>
    public ReadOnlySpan<byte> Finish(ulong segment, ulong sequence, ulong floor, long offset)
    {
        Invariant.That(_openRecord == 0 && offset % WalFormat.BlockBytes == 0);
        int total = TotalBytes;
        uint body = (uint)(_length - WalFormat.BatchHeaderBytes);
        Take(total - _length).Clear();
        Span<byte> batch = new(_buffer, total);
        uint checksum = Crc32C.Append(_seed, batch[WalFormat.BatchHeaderBytes..]);
        new BatchHeader(_walId, segment, sequence, floor, (uint)(offset / WalFormat.BlockBytes), body, _records,
            checksum, _hasSeal ? WalFormat.Version : WalFormat.HeadVersion).Write(batch, _seed);
        return batch;
    }

    public void Dispose()
    {
        NativeMemory.AlignedFree(_buffer);
        _buffer = null;
        _capacity = 0;
    }

    private static void WriteRecordHeader(Span<byte> at, WalRecordKind kind, GroupId group, int bytes)
    {
        WalFormat.Put32(at, (byte)kind);
        WalFormat.Put32(at[4..], (uint)bytes);
        WalFormat.Put64(at[8..], group.Value);
    }

    private Span<byte> Take(int bytes)
    {
        EnsureRoom(bytes);
        Span<byte> taken = new(_buffer + _length, bytes);
        _length += bytes;
        return taken;
    }

    private void EnsureRoom(int bytes)
    {
        if (_capacity - _length < bytes) Resize(WalFormat.Align(Math.Max((long)_capacity * 2, (long)_length + bytes)));
    }

    private void Resize(int bytes)
    {
        byte* larger = (byte*)NativeMemory.AlignedAlloc((nuint)bytes, WalFormat.BlockBytes);
        new ReadOnlySpan<byte>(_buffer, Math.Min(_length, bytes)).CopyTo(new Span<byte>(larger, bytes));
        NativeMemory.AlignedFree(_buffer);
        _buffer = larger;
        _capacity = bytes;
    }
}
