using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Wal;

/// <summary>Rebuilds the index of every group from the live segments, batch by batch.</summary>
internal sealed class WalReplay(string directory)
{
    private byte[] _buffer = new byte[WalFormat.BlockBytes];

    public SortedDictionary<GroupId, GroupLogIndex> Groups { get; } = [];
    /// <summary>
    /// For each removed group, the vote generation in its newest Removed record. Vote slots up to that generation are
    /// invalid.
    /// </summary>
    public Dictionary<GroupId, ulong> RemovedUpToGeneration { get; } = [];
    public SortedDictionary<GroupId, RecoveredLogSummary> Outlines { get; } = [];

    public void Apply(SegmentScan scan, IFile file)
    {
        foreach (BatchDescriptor batch in scan.Batches) Apply(batch, file);
    }

    /// <summary>Throws if a group's log has a gap between its compaction point and its first entry.</summary>
    public void CheckComplete()
    {
        foreach (GroupLogIndex log in Groups.Values)
        {
            if (log.FirstIndex <= log.CompactedIndex.Next) continue;
            throw new WalCorruptionException(
                $"The WAL in '{directory}' lacks entries {log.CompactedIndex.Next} to {log.FirstIndex.Previous} of "
                + $"group {log.Group}. The node does not start. To repair the node, start it with an empty data "
                + $"directory and run {WalFormat.RepairCommand}", directory, 0);
        }
    }

    private void Apply(BatchDescriptor batch, IFile file)
    {
        int bytes = batch.Header.TotalBytes;
        if (_buffer.Length < bytes) _buffer = new byte[bytes];
        int count = file.ReadAt(_buffer.AsSpan(0, bytes), batch.Offset);
        Invariant.That(count == bytes);
        RecordReader records = new(_buffer.AsSpan(0, bytes), batch.Header);
        try
        {
            while (records.Next()) Apply(ref records, batch);
        }
        catch (InvalidDataException malformed)
        {
            throw new WalCorruptionException(
                $"The WAL is corrupted at offset {batch.Offset} of '{file.Path}': {malformed.Message}. The node does "
                + "not start. To repair the node, start it with an empty data directory and run "
                + $"{WalFormat.RepairCommand}", file.Path, batch.Offset);
        }
    }

    private void Apply(ref RecordReader record, BatchDescriptor batch)
    {
        switch (record.Kind)
        {
            case WalRecordKind.Entries:
                ApplyEntries(ref record, batch);
                break;
            case WalRecordKind.Compacted:
                LogOf(record.Group).Compact(record.Index, record.Term);
                break;
            case WalRecordKind.Reset:
                LogOf(record.Group).Reset(record.Index, record.Term);
                break;
            case WalRecordKind.Removed:
                Groups.Remove(record.Group);
                Outlines.Remove(record.Group);
                RemovedUpToGeneration[record.Group] = record.VoteGeneration;
                break;
        }
    }

    private void ApplyEntries(ref RecordReader record, BatchDescriptor batch)
    {
        if (record.EntryCount == 0 || record.Index == LogIndex.None)
            throw new InvalidDataException("an entries record is empty or has no index");
        GroupLogIndex log = LogOf(record.Group);
        if (!Outlines.TryGetValue(record.Group, out RecoveredLogSummary? outline))
            Outlines.Add(record.Group, outline = new RecoveredLogSummary());
        int at = record.EntriesStart;
        for (int i = 0; i < record.EntryCount; i++)
        {
            int bytes = EntryCodec.Measure(_buffer.AsSpan(at, batch.Header.TotalBytes - at));
            if (bytes == 0) throw new InvalidDataException("an entry exceeds its batch");
            log.Append(record.Index + (ulong)i,
                new EntryLocation((uint)batch.Header.Segment, (uint)(batch.Offset + at), bytes));
            outline.Append(record.Index + (ulong)i, EntryCodec.TermOf(_buffer.AsSpan(at)),
                EntryCodec.KindOf(_buffer.AsSpan(at)));
            at += bytes;
        }
    }

    private GroupLogIndex LogOf(GroupId group)
    {
        if (!Groups.TryGetValue(group, out GroupLogIndex? log)) Groups.Add(group, log = new GroupLogIndex(group));
        return log;
    }
}
