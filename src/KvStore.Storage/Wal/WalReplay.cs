using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>Rebuilds the index of every group from the live segments, batch by batch.</summary>
internal sealed class WalReplay(string directory)
{
    public SortedDictionary<GroupId, GroupLogIndex> Groups { get; } = [];
    /// <summary>
    /// For each removed group, the vote generation in its newest Removed record. Vote slots up to that generation are
    /// invalid.
    /// </summary>
    public Dictionary<GroupId, ulong> RemovedUpToGeneration { get; } = [];
    public SortedDictionary<GroupId, RecoveredLogSummary> Outlines { get; } = [];

    /// <summary>Applies the batches of a scan, given the content of its file.</summary>
    public void Apply(SegmentScan scan, ReadOnlySpan<byte> content)
    {
        foreach (BatchDescriptor batch in scan.Batches)
            Apply(batch, content.Slice((int)batch.Offset, batch.Header.TotalBytes), scan.Path);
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

    private void Apply(BatchDescriptor batch, ReadOnlySpan<byte> content, string path)
    {
        RecordReader records = new(content, batch.Header);
        try
        {
            while (records.Next()) Apply(in records, batch, content);
        }
        catch (InvalidDataException malformed)
        {
            throw new WalCorruptionException(
                $"The WAL is corrupted at offset {batch.Offset} of '{path}': {malformed.Message}. The node does "
                + "not start. To repair the node, start it with an empty data directory and run "
                + $"{WalFormat.RepairCommand}", path, batch.Offset);
        }
    }

    private void Apply(in RecordReader record, BatchDescriptor batch, ReadOnlySpan<byte> content)
    {
        switch (record.Kind)
        {
            case WalRecordKind.Entries:
                ApplyEntries(in record, batch, content);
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

    private void ApplyEntries(in RecordReader record, BatchDescriptor batch, ReadOnlySpan<byte> content)
    {
        if (record.EntryCount == 0 || record.Index == LogIndex.None)
            throw new InvalidDataException("an entries record is empty or has no index");
        GroupLogIndex log = LogOf(record.Group);
        if (!Outlines.TryGetValue(record.Group, out RecoveredLogSummary? outline))
            Outlines.Add(record.Group, outline = new RecoveredLogSummary());
        int at = record.EntriesStart;
        for (int i = 0; i < record.EntryCount; i++)
        {
            int bytes = EntryCodec.Measure(content[at..]);
            if (bytes == 0) throw new InvalidDataException("an entry exceeds its batch");
            log.Append(record.Index + (ulong)i,
                new EntryLocation((uint)batch.Header.Segment, (uint)(batch.Offset + at), bytes));
            outline.Append(record.Index + (ulong)i, EntryCodec.TermOf(content[at..]), EntryCodec.KindOf(content[at..]));
            at += bytes;
        }
    }

    private GroupLogIndex LogOf(GroupId group)
    {
        if (!Groups.TryGetValue(group, out GroupLogIndex? log)) Groups.Add(group, log = new GroupLogIndex(group));
        return log;
    }
}
