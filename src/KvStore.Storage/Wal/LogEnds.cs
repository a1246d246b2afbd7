using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Repeats the end of every group's log from time to time: its last entry, or a Reset record if it is empty. These
/// records change no log. They let recovery prove that an earlier, corrupt batch held nothing new for a group that has
/// not written since. Only the WAL writer uses this class.
/// </summary>
/// <param name="bytesMax">The limit on the size of one repetition. A log whose end does not fit is omitted.</param>
internal sealed class LogEnds(SortedDictionary<GroupId, GroupLogIndex> groups, RecentChanges recent, int bytesMax)
{
    private const int EntryBytesMax = 256 << 10;
    private const int PeriodBytesMin = 256 << 10;
    /// <summary>A period is at least this many times as large as the repetition that starts it.</summary>
    private const int PeriodFactor = 64;
    private const int RecordBytes = WalFormat.RecordHeaderBytes + WalFormat.EntriesPrefixBytes;

    private readonly Dictionary<GroupId, Entry?> _lastEntries = [];
    private long _bytesUntilDue = PeriodBytesMin;

    public bool IsDue => _bytesUntilDue <= 0;

    public void Written(int bytes) => _bytesUntilDue -= bytes;

    public void Observe(WalRecord record)
    {
        if (record.Kind == WalRecordKind.Removed) _lastEntries.Remove(record.Group);
        else if (record is { Kind: WalRecordKind.Entries, Entries: [.., var last] }) Keep(record.Group, last);
    }

    /// <summary>Reads the last entries that were written before the start, so that no batch waits for them.</summary>
    public void Load(Func<GroupId, ILogSource> logOf)
    {
        foreach (GroupLogIndex log in groups.Values)
        {
            if (log.IsEmpty || _lastEntries.ContainsKey(log.Group)) continue;
            if (log[log.LastIndex].Bytes > EntryBytesMax) continue;
            Keep(log.Group, logOf(log.Group).Read(log.LastIndex, log.LastIndex.Next, bytesMax: 1)[0]);
        }
    }

    /// <summary>Adds the records to an empty batch. An incomplete log must never be confirmed in this way.</summary>
    public void AddTo(BatchEncoder encoder)
    {
        foreach (GroupLogIndex log in groups.Values)
        {
            int room = bytesMax - encoder.Position - RecordBytes;
            if (log.IsIncomplete || room < 0) continue;

            if (log.IsEmpty)
            {
                encoder.AddMark(WalRecordKind.Reset, log.Group, log.CompactedIndex, log.CompactedTerm);
                recent.Note(log.Group);
            }
            else if (_lastEntries.GetValueOrDefault(log.Group) is { } last && EntryCodec.BytesOf(last) <= room)
            {
                Invariant.That(last.Index == log.LastIndex, "the repeated entry is the last one");
                encoder.BeginEntries(log.Group, last.Index);
                encoder.AddEntry(log.Group, last);
                encoder.EndEntries();
                recent.Note(log.Group);
            }
        }

        _bytesUntilDue = Math.Max(PeriodBytesMin, (long)PeriodFactor * encoder.Position);
    }

    private void Keep(GroupId group, Entry last) =>
        _lastEntries[group] = EntryCodec.BytesOf(last) <= EntryBytesMax ? last : null;
}
