namespace KvStore.Raft;

/// <summary>
/// A replica's Raft log. It tracks how far the entries have been handed to the host for writing, persisted, committed,
/// handed to the host for applying, and applied. Old entries are available only from <see cref="ILogSource"/>.
/// </summary>
internal sealed class RaftLog
{
    private readonly RaftOptions _options;
    private readonly ILogSource _source;
    private readonly EntryRing _ring;
    private readonly TermRangeIndex _terms;
    private readonly PendingWrites _writes = new();
    private readonly Queue<(LogIndex Last, long Bytes)> _applies = new();
    private long _applyBytes;

    /// <summary>
    /// The cached result of the last call to <see cref="Slice"/>, and its size limit. The cache is cleared when the log
    /// changes or the host takes a batch of work.
    /// </summary>
    private Entry[]? _slice;
    private long _sliceBytesMax;

    public RaftLog(RaftOptions options, RaftInitialState start)
    {
        Invariant.That(start.Applied >= start.SnapshotIndex);
        _options = options;
        _source = start.Log;
        SnapshotIndex = start.SnapshotIndex;
        _terms = new TermRangeIndex(start.SnapshotIndex, start.SnapshotTerm);
        foreach (var (first, term) in start.AppliedTerms ?? []) _terms.Append(first, term);
        Last = start.AppliedTerms is null ? start.SnapshotIndex : start.Applied;
        _ring = new EntryRing(Last.Next);
        Commit = Applying = Applied = start.Applied;
        foreach (var entry in start.Entries)
        {
            AppendEntry(entry);
            HandedOut = Persisted = Last;
            Evict(LogIndex.None);
        }
        HandedOut = Persisted = Last;
        Invariant.That(Applied <= Last, "what was applied is in the log or covered by its start");
    }

    /// <summary>
    /// The last index that a checkpoint covers. The log starts after this index, which never decreases.
    /// </summary>
    public LogIndex SnapshotIndex { get; private set; }
    public Term SnapshotTerm => TermAt(SnapshotIndex);
    public LogIndex First => SnapshotIndex.Next;
    public LogIndex Last { get; private set; }
    public Term LastTerm => _terms.Last;

    /// <summary>The last index that was handed to the host for writing. HandedOut ≤ Last.</summary>
    public LogIndex HandedOut { get; private set; }

    /// <summary>The last index that is durable locally. Persisted ≤ HandedOut, and only truncation lowers it.</summary>
    public LogIndex Persisted { get; private set; }

    /// <summary>
    /// The highest index that this replica knows to be committed. It never decreases, and entries up to it are never
    /// truncated.
    /// </summary>
    public LogIndex Commit { get; private set; }

    /// <summary>
    /// The last index that was handed to the host for applying, or that an installed Raft snapshot covers. Applied ≤
    /// Applying ≤ Commit. An entry is never handed out for applying before it is durable.
    /// </summary>
    public LogIndex Applying { get; private set; }

    public LogIndex Applied { get; private set; }

    /// <summary>Bytes of the entries after <see cref="Commit"/>.</summary>
    public long UncommittedBytes { get; private set; }

    public bool HasUnwritten => HandedOut < Last;

    public bool HasUnapplied => Applying < MayApplyTo && (_applyBytes == 0 || _applyBytes < _options.ApplyingBytesMax);

    private LogIndex MayApplyTo => LogIndex.Min(Commit, Persisted);

    public MonotonicTime? OldestWriteSince => _writes.OldestSince;

    /// <summary>Returns the term of an entry, or <see cref="Term.None"/> if the index is outside the log.</summary>
    public Term TermAt(LogIndex index) => index < SnapshotIndex || index > Last ? Term.None : _terms.At(index);

    public bool Matches(LogIndex index, Term term) =>
        index >= SnapshotIndex && index <= Last && _terms.At(index) == term;

    /// <summary>
    /// Whether a log that ends at (index, term) is at least as up to date as this log (Raft paper §5.4.1).
    /// </summary>
    public bool IsUpToDate(LogIndex index, Term term) => term > LastTerm || (term == LastTerm && index >= Last);

    /// <summary>
    /// Returns the highest index at which this log can match another log that has <paramref name="term"/> at index
    /// <paramref name="from"/> (Raft paper §5.3, backtracking by term).
    /// </summary>
    public LogIndex LastAtMost(LogIndex from, Term term) =>
        _terms.LastAtMost(LogIndex.Max(LogIndex.Min(from, Last), SnapshotIndex), term);

    public void Append(Entry entry)
    {
        _slice = null;
        AppendEntry(entry);
    }

    /// <summary>Removes the entries at and after <paramref name="from"/>, which must be uncommitted.</summary>
    public void TruncateFrom(LogIndex from)
    {
        Invariant.That(from > Commit, "committed entries are never truncated");
        if (from > Last) return;
        for (var i = from; i <= Last; i = i.Next) UncommittedBytes -= _ring[i].Size;
        _slice = null;
        _ring.RemoveFrom(from);
        _terms.TruncateFrom(from);
        _writes.TruncateFrom(from);
        Last = from.Previous;
        HandedOut = LogIndex.Min(HandedOut, Last);
        Persisted = LogIndex.Min(Persisted, Last);
    }

    public void CommitTo(LogIndex index)
    {
        Invariant.That(index >= Commit, "commit never goes back");
        Invariant.That(index <= Last, "commit stays within the log");
        for (var i = Commit.Next; i <= index; i = i.Next) UncommittedBytes -= _ring[i].Size;
        Commit = index;
        Invariant.That(UncommittedBytes >= 0);
    }

    /// <summary>Records a completed write. Returns true if <see cref="Persisted"/> advanced.</summary>
    public bool AcknowledgeWrite(LogIndex index, Term term)
    {
        var durable = _writes.Acknowledge(index, term);
        if (durable <= Persisted) return false;
        Invariant.That(durable <= HandedOut);
        Persisted = durable;
        return true;
    }

    /// <param name="index">The last index that the host has applied.</param>
    /// <param name="everywhere">The index up to which no other replica is expected to need entries from this
    /// log.</param>
    public void AcknowledgeApply(LogIndex index, LogIndex everywhere)
    {
        // Ignore an older index. The host may report entries as applied after it has installed a newer snapshot.
        if (index <= Applied) return;
        Invariant.That(index <= Commit, "only what is committed is applied");
        // The index exceeds Applying if the host has installed a Raft snapshot that covers entries which are also in
        // this log.
        Applying = LogIndex.Max(Applying, index);
        Applied = index;
        while (_applies.Count > 0 && _applies.Peek().Last <= index) _applyBytes -= _applies.Dequeue().Bytes;
        Evict(everywhere);
    }

    /// <summary>
    /// Returns the entries that have not yet been handed to the host for writing, and marks them as handed out.
    /// </summary>
    public IReadOnlyList<Entry> TakeUnwritten(MonotonicTime now)
    {
        if (!HasUnwritten) return [];
        var entries = Slice(HandedOut.Next, long.MaxValue);
        HandedOut = Last;
        _writes.Add(Last, LastTerm, now);
        _slice = null;
        return entries;
    }

    public IReadOnlyList<Entry> TakeUnapplied()
    {
        _slice = null;
        if (!HasUnapplied) return [];
        var entries = Read(Applying.Next, MayApplyTo, _options.CommittedBytesPerReadyMax);
        var bytes = 0L;
        for (var i = 0; i < entries.Count; i++) bytes += entries[i].Size;
        Invariant.That(entries[0].Index == Applying.Next);
        Applying = entries[^1].Index;
        _applies.Enqueue((Applying, bytes));
        _applyBytes += bytes;
        return entries;
    }

    /// <summary>
    /// Returns the entries starting at <paramref name="from"/>, up to the size limit but at least one. Followers at the
    /// same index share one array.
    /// </summary>
    public IReadOnlyList<Entry> Slice(LogIndex from, long bytesMax)
    {
        if (_slice is not null && _slice[0].Index == from
            && (bytesMax == _sliceBytesMax || (bytesMax > _sliceBytesMax && _slice[^1].Index == Last)))
            return _slice;
        var entries = Read(from, Last, bytesMax);
        if (entries is not Entry[] array) return entries;
        _slice = array;
        _sliceBytesMax = bytesMax;
        return array;
    }

    /// <summary>Discards the entries up to <paramref name="index"/>, which a checkpoint now covers.</summary>
    public void Compact(LogIndex index)
    {
        if (index <= SnapshotIndex) return;
        Invariant.That(index <= Applied, "only what was applied is covered by a checkpoint");
        _slice = null;
        while (_ring.First <= index && _ring.First < _ring.End) _ring.RemoveOldest();
        if (_ring.First <= index) _ring.Reset(index.Next);
        _terms.Compact(index);
        SnapshotIndex = index;
    }

    /// <summary>Replaces the whole log with a Raft snapshot.</summary>
    public void Reset(LogIndex index, Term term)
    {
        Invariant.That(index > Commit, "a snapshot never takes back what is committed");
        _slice = null;
        _ring.Reset(index.Next);
        _terms.Reset(index, term);
        _writes.TruncateFrom(new LogIndex(1));
        _applies.Clear();
        _applyBytes = 0;
        UncommittedBytes = 0;
        SnapshotIndex = Last = HandedOut = Persisted = Commit = Applying = Applied = index;
    }

    private void AppendEntry(Entry entry)
    {
        Invariant.That(entry.Index == Last.Next, "entries are contiguous");
        _ring.Add(entry);
        _terms.Append(entry.Index, entry.Term);
        Last = entry.Index;
        if (entry.Index > Commit) UncommittedBytes += entry.Size;
    }

    private IReadOnlyList<Entry> Read(LogIndex from, LogIndex to, long bytesMax)
    {
        Invariant.That(from >= First && from <= to && to <= Last);
        IReadOnlyList<Entry> stored = [];
        var bytes = 0L;
        if (from < _ring.First)
        {
            stored = _source.Read(from, LogIndex.Min(to.Next, _ring.First), bytesMax);
            Invariant.That(stored.Count > 0 && stored[0].Index == from,
                "the log source has the entries that are no longer in memory");
            from = stored[^1].Index.Next;
            if (from < _ring.First || from > to) return stored;
            for (var i = 0; i < stored.Count; i++) bytes += stored[i].Size;
        }
        var count = 0;
        for (var i = from; i <= to; i = i.Next)
        {
            bytes += _ring[i].Size;
            if (stored.Count + count > 0 && bytes > bytesMax) break;
            count++;
        }
        var entries = new Entry[stored.Count + count];
        for (var i = 0; i < stored.Count; i++) entries[i] = stored[i];
        for (var i = 0; i < count; i++) entries[stored.Count + i] = _ring[from + (ulong)i];
        return entries;
    }

    /// <summary>
    /// Evicts entries from memory. Only durable, committed entries are evicted, because they are never truncated.
    /// Unapplied entries have their own limit and are kept longer.
    /// </summary>
    private void Evict(LogIndex everywhere)
    {
        var committed = LogIndex.Min(Commit, Persisted);
        var done = LogIndex.Min(Applied, Persisted);
        while (_ring.First <= done && (_ring.First <= everywhere || _ring.Bytes > _options.CachedBytesMax))
            _ring.RemoveOldest();
        while (_ring.Bytes > _options.UnappliedBytesMax && _ring.First <= committed) _ring.RemoveOldest();
    }
}
