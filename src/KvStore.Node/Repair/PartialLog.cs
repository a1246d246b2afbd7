using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Storage.Wal;

namespace KvStore.Node.Repair;

/// <summary>
/// The known end of a log that has a gap after its checkpoint. It grows backwards until it meets the checkpoint, and
/// then equals the log that the replica had before the corruption.
/// </summary>
internal sealed class PartialLog
{
    private readonly GroupId _group;
    private readonly LogIndex _applied;
    private readonly Term _appliedTerm;
    private readonly bool _mayContradictCheckpoint;
    private readonly List<Entry> _newestFirst;
    /// <summary>Substitutes for the oldest known entry while the gap includes the log's last entry.</summary>
    private readonly (LogIndex Index, Term Term) _afterLast;
    /// <summary>The term of the entry before <see cref="First"/>, or None if it is unknown.</summary>
    private Term _previousTerm;

    /// <exception cref="IOException">The intact entries cannot be read.</exception>
    public PartialLog(RecoveredReplica replica)
    {
        var (state, log) = (replica.State!, replica.Log);
        (_group, _applied, _appliedTerm) = (log.Group, new LogIndex(state.AppliedIndex), new Term(state.AppliedTerm));
        _newestFirst = [.. log.EntriesAfter(log.First.Previous).Reverse()];
        Bytes = _newestFirst.Sum(entry => (long)entry.Size);
        _afterLast = (log.Last.Next, log.LastTerm);
        _previousTerm = _newestFirst.Count == 0 ? log.LastTerm : Term.None;

        // The node may have crashed after it installed a snapshot, and before it discarded the old log.
        _mayContradictCheckpoint = state.Installed && log.CompactedIndex < _applied;
    }

    public long Bytes { get; private set; }

    /// <summary>The oldest entry that is known.</summary>
    public (LogIndex Index, Term Term) First =>
        _newestFirst is [.., var oldest] ? (oldest.Index, oldest.Term) : _afterLast;

    /// <summary>Whether the known entries provably continue the checkpoint.</summary>
    public bool IsComplete => First.Index == _applied.Next
        && (!_mayContradictCheckpoint || First.Term == _appliedTerm || _previousTerm == _appliedTerm);

    public EntryFetch NextRequest() => new()
    {
        GroupId = _group.Value,
        Index = First.Index.Value,
        Term = First.Term.Value,
        PreviousTerm = _previousTerm.Value,
        After = _applied.Value,
    };

    /// <summary>Adds the reply to <see cref="NextRequest"/>. Returns false if it brings no progress.</summary>
    /// <param name="defect">Why the reply is malformed, or else null. A malformed reply changes nothing.</param>
    public bool TryExtend(byte[] bytes, out string? defect)
    {
        FetchedEntries reply;
        try
        {
            reply = FetchedEntries.Parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException malformed)
        {
            defect = malformed.Message.TrimEnd('.');
            return false;
        }

        defect = FindDefect(reply);
        return defect is null && TryExtend(reply);
    }

    private string? FindDefect(FetchedEntries reply)
    {
        if (reply.Entries is [.., var newest] && _previousTerm != Term.None && newest.Term != _previousTerm.Value)
            return $"entry {newest.Index} has term {newest.Term} instead of {_previousTerm}";

        var (nextIndex, nextTerm) = (First.Index.Value, First.Term.Value);
        foreach (var entry in reply.Entries.Reverse())
        {
            if (entry.Index != nextIndex - 1 || entry.Index <= _applied.Value)
                return $"entry {entry.Index} was not requested";
            if (entry.Term == 0 || entry.Term > nextTerm)
                return $"entry {entry.Index} has the impossible term {entry.Term}";
            if (entry.Kind is < (uint)EntryKind.Normal or > (uint)EntryKind.ConfigurationChange)
                return $"entry {entry.Index} has the unknown kind {entry.Kind}";
            (nextIndex, nextTerm) = (entry.Index, entry.Term);
        }

        return reply.PreviousTerm > nextTerm ? $"the term before entry {nextIndex} exceeds that entry's term" : null;
    }

    private bool TryExtend(FetchedEntries reply)
    {
        var isNews = reply.Entries.Count > 0 || (_previousTerm == Term.None && reply.PreviousTerm != 0);
        if (!isNews) return false;

        foreach (var fetched in reply.Entries.Reverse())
        {
            var entry = new Entry(
                new Term(fetched.Term), new LogIndex(fetched.Index), (EntryKind)fetched.Kind, fetched.Payload.Memory);
            Invariant.That(entry.Index.Next == First.Index && entry.Index > _applied && entry.Term <= First.Term,
                "a fetched entry directly precedes the known ones");
            _newestFirst.Add(entry);
            Bytes += entry.Size;
        }

        _previousTerm = new Term(reply.PreviousTerm);
        return true;
    }

    /// <summary>Returns all entries after the checkpoint, in order.</summary>
    public List<Entry> ToEntries()
    {
        Invariant.That(IsComplete, "only a complete log is used");
        return [.. Enumerable.Reverse(_newestFirst)];
    }

    /// <summary>
    /// Returns the batch that replaces the log in the WAL. It is atomic, because a log that a crash had cut short would
    /// pass for a complete one.
    /// </summary>
    public WalBatch ToBatch() => new()
    {
        Records =
        {
            WalRecord.Compacted(_group, _applied, _appliedTerm),
            WalRecord.Append(_group, ToEntries()) with { IsAtomic = true },
        },
    };
}
