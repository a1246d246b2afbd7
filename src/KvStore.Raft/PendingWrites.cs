namespace KvStore.Raft;

/// <summary>The batches of entries that the host was asked to write and has not yet acknowledged, in order.</summary>
/// <remarks>
/// Each batch records the index up to which it still matches the log. This prevents the ABA problem of asynchronous
/// storage, in which an entry is truncated and later appended again with the same index and term. Completion of the
/// first write does not make that entry durable, because the pending write of its replacement will overwrite it.
/// </remarks>
internal sealed class PendingWrites
{
    private readonly List<Batch> _batches = [];

    /// <summary>The time at which the oldest unacknowledged batch was handed to the host.</summary>
    public MonotonicTime? OldestSince => _batches.Count == 0 ? null : _batches[0].Since;

    public void Add(LogIndex last, Term term, MonotonicTime now) => _batches.Add(new Batch(last, term, last, now));

    /// <summary>
    /// Records that the batch that ends at (index, term) and all earlier batches are durable. Returns the index up to
    /// which those batches make the current log durable, or <see cref="LogIndex.None"/> if there is no such batch.
    /// </summary>
    public LogIndex Acknowledge(LogIndex index, Term term)
    {
        var found = 0;
        while (found < _batches.Count && (_batches[found].Last != index || _batches[found].Term != term)) found++;
        if (found == _batches.Count) return LogIndex.None;
        var durable = LogIndex.None;
        for (var i = 0; i <= found; i++) durable = LogIndex.Max(durable, _batches[i].ValidTo);
        _batches.RemoveRange(0, found + 1);
        return durable;
    }

    public void TruncateFrom(LogIndex from)
    {
        for (var i = 0; i < _batches.Count; i++)
            _batches[i] = _batches[i] with { ValidTo = LogIndex.Min(_batches[i].ValidTo, from.Previous) };
    }

    private readonly record struct Batch(LogIndex Last, Term Term, LogIndex ValidTo, MonotonicTime Since);
}
