using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>Rebuilds the index of every group from the live segments, batch by batch.</summary>
internal sealed class WalReplay(string directory)
{
    private readonly UnconfirmedLogs _unconfirmed = new();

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
        foreach (BatchDescriptor batch in scan.Batches) Apply(batch, content, scan.Path);
    }

    /// <summary>Records that batches are missing before the next one.</summary>
    /// <param name="after">The last batch that was applied, or 0.</param>
    public void SkipHole(ulong after) => _unconfirmed.AddHole(after);

    /// <summary>
    /// Marks the logs whose newest entries a hole may have held. Such a log gets a gap up to its end if a Seal record
    /// states that end, and has an unknown end otherwise.
    /// </summary>
    public void MarkUnconfirmed(VoteFile votes)
    {
        // A group stores no entry before it has a term.
        IEnumerable<GroupId> voters = votes.States.Select(slot => slot.Group);
        foreach (GroupId group in voters.Union(Groups.Keys).Where(_unconfirmed.Contains).ToList())
        {
            // A higher compaction point belongs to an earlier replica, and a lower term to lost votes.
            GroupLogIndex log = LogOf(group);
            if (_unconfirmed.FindEnd(group) is { } end && log.CompactedIndex <= end.Index
                && end.Term <= votes.StateOf(group).Term)
                log.LoseEntriesThrough(end);
            else log.IsEndUnknown = log.CompactedIndex != GroupLogIndex.Lost;
        }
    }

    /// <summary>
    /// Clears the vote slots of removed groups, because a crash may have occurred between writing a Removed record and
    /// clearing its slot.
    /// </summary>
    public void ForgetRemoved(VoteFile votes)
    {
        List<GroupId> gone = [.. votes.States
            .Where(slot => RemovedUpToGeneration.TryGetValue(slot.Group, out ulong generation)
                && slot.Generation <= generation)
            .Select(slot => slot.Group)];
        votes.Clear(gone, votes.SequenceSeen);
    }

    /// <summary>
    /// Returns a group which proves that the votes file is outdated. A term is made durable before any entry of that
    /// term, so no entry may have a higher term than the votes file records, unless a hole hides the group's removal.
    /// </summary>
    public GroupId? FindTermAhead(VoteFile votes)
    {
        foreach ((GroupId group, RecoveredLogSummary outline) in Outlines)
        {
            Term term = votes.StateOf(group).Term;
            if (outline.LastTerm <= term) continue;
            if (term != Term.None || !_unconfirmed.Contains(group)) return group;
        }

        // The only entry of the higher term may be in a hole.
        foreach (GroupId group in votes.States.Select(slot => slot.Group).Where(_unconfirmed.Contains))
            if (_unconfirmed.FindEnd(group)?.Term > votes.StateOf(group).Term) return group;
        return null;
    }

    /// <summary>Returns every group that has a log or a vote, ordered by id.</summary>
    public IReadOnlyList<WalGroupRecovery> Describe(VoteFile votes, Func<GroupId, ILogSource> logOf)
    {
        SortedDictionary<GroupId, GroupLogIndex> known = new(Groups);
        foreach ((GroupId group, _, _) in votes.States) known.TryAdd(group, new GroupLogIndex(group));
        return [.. known.Values.Select(log => new WalGroupRecovery(
            log.Group, votes.StateOf(log.Group), log.CompactedIndex, log.CompactedTerm, log.LastIndex,
            log.IsEmpty ? [] : Outlines[log.Group].TermsFrom(log.FirstIndex),
            log.IsEmpty ? [] : Outlines[log.Group].ConfigurationChangesFrom(log.FirstIndex), logOf(log.Group))
        {
            First = log.FirstIndex,
            LastTerm = log.LastTerm,
            IsEndUnknown = log.IsEndUnknown || log.CompactedIndex == GroupLogIndex.Lost
                || votes.StateOf(log.Group).Term == VoteFile.LostTerm,
        })];
    }

    /// <summary>Throws if a group's log has a gap between its compaction point and its first entry.</summary>
    public void CheckComplete()
    {
        foreach (GroupLogIndex log in Groups.Values)
        {
            if (!log.HasGap) continue;
            throw WalCorruptionException.Of(
                $"The WAL in '{directory}' lacks entries {log.CompactedIndex.Next} to {log.FirstIndex.Previous} of "
                + $"group {log.Group}", directory, 0);
        }
    }

    /// <summary>Applies one batch, given the content of its file.</summary>
    public void Apply(BatchDescriptor batch, ReadOnlySpan<byte> file, string path)
    {
        ReadOnlySpan<byte> content = file.Slice((int)batch.Offset, batch.Header.TotalBytes);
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
                _unconfirmed.Confirm(record.Group);
                break;
            case WalRecordKind.Removed:
                Groups.Remove(record.Group);
                Outlines.Remove(record.Group);
                RemovedUpToGeneration[record.Group] = record.VoteGeneration;
                _unconfirmed.Confirm(record.Group);
                break;
            case WalRecordKind.Seal when _unconfirmed.HasHoles && record.ReadSeal() is { } seal:
                ApplySeal(seal.Since, seal.Listed);
                break;
        }
    }

    /// <summary>A replayed log that ends with the stated entry is the true one, by the Log Matching Property.</summary>
    private void ApplySeal(ulong since, List<LogEnd> listed)
    {
        _unconfirmed.AddSeal(since, listed);
        foreach (LogEnd end in listed.Where(end => end.IsKnown))
        {
            if (!Groups.TryGetValue(end.Group, out GroupLogIndex? log)) continue;
            if (log.LastIndex == end.Index && log.LastTerm == end.Term) _unconfirmed.Confirm(end.Group);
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
            Term term = EntryCodec.TermOf(content[at..]);
            if (i == 0 && _unconfirmed.Confirm(record.Group)) JoinAcrossHole(log, outline, record.Index, term);
            log.Append(record.Index + (ulong)i, term,
                new EntryLocation((uint)batch.Header.Segment, (uint)(batch.Offset + at), bytes));
            outline.Append(record.Index + (ulong)i, term, EntryCodec.KindOf(content[at..]));
            at += bytes;
        }
    }

    /// <summary>
    /// Drops the entries from before a hole, which may have replaced them, unless the first entry after the hole
    /// confirms them. It does so if the old log has that term at that index or the one before: both logs then contain
    /// an entry of the same leader, and agree up to it (the Log Matching Property of Raft).
    /// </summary>
    private static void JoinAcrossHole(GroupLogIndex log, RecoveredLogSummary outline, LogIndex index, Term term)
    {
        if (HasTerm(index) || HasTerm(index.Previous)) return;
        log.KeepAsFragment();

        // A higher compaction point belongs to an earlier replica, whose removal was lost.
        if (log.CompactedIndex >= index) log.Reset(LogIndex.None, Term.None);
        else log.Reset(log.CompactedIndex, log.CompactedTerm);

        bool HasTerm(LogIndex at) =>
            at >= log.FirstIndex && at <= log.LastIndex && outline.TermsFrom(at)[0].Term == term;
    }

    private GroupLogIndex LogOf(GroupId group)
    {
        if (!Groups.TryGetValue(group, out GroupLogIndex? log)) Groups.Add(group, log = new GroupLogIndex(group));
        return log;
    }
}
