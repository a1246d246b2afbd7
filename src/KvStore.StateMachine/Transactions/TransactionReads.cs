using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// The reads of one transaction: what is stored, under what it has written itself. Counts the keys that it looks at.
/// </summary>
internal sealed class TransactionReads(HostedRange range, StagedWrites staged,
    int keysVisitedMax = TransactionLimits.KeysVisitedMax) : IDisposable
{
    private readonly RangeStore _store = range.Store;
    private RangeSnapshot? _snapshot;

    public int Visited { get; private set; }

    /// <summary>False, and the default state, when there is no such key.</summary>
    public bool TryGet(ReadOnlyMemory<byte> key, out KeyState state)
    {
        Visit();
        if (staged.Find(key) is not { } write) return _store.TryGetNewest(key.Span, out state);
        state = write.Put is { Value: var put }
            ? new KeyState(put.Create, put.Modified, put.Version, put.Lease) { Deadline = put.Deadline } : default;
        return !write.Deletes;
    }

    public bool TryRead(ReadOnlyMemory<byte> key, out KeyValue value)
    {
        Visit();
        if (staged.Find(key) is not { } write) return _store.TryReadNewest(key.Span, out value);
        value = write.Put?.Value ?? default;
        return !write.Deletes;
    }

    /// <summary>
    /// The keys of [start, end) that exist; an empty end is that of the range. What was staged before is not added to
    /// while it is enumerated.
    /// </summary>
    public IEnumerable<KeyValue> Scan(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, ScanOrder order,
        ScanContent content)
    {
        _snapshot ??= _store.SnapshotNewest();
        foreach (var value in staged.Over(_snapshot.Scan(start, end, order, content), start, end, order))
        {
            Visit();
            yield return value;
        }
    }

    /// <summary>The same at an earlier revision, which has none of the staged writes.</summary>
    public IEnumerable<KeyValue> ScanAt(Revision at, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end,
        ScanOrder order, ScanContent content)
    {
        using var snapshot = _store.SnapshotWritten(at);
        foreach (var value in snapshot.Scan(start, end, order, content))
        {
            Visit();
            yield return value;
        }
    }

    /// <summary>Counts the keys of an interval that has no staged writes. Each key counts as visited.</summary>
    public int CountStored(KeyBounds keys)
    {
        var count = _store.CountNewest(keys, countMax: keysVisitedMax - Visited + 1);
        Visit(count);
        return count;
    }

    /// <summary>Whether the key has had no put or delete after a revision. Staged writes do not count.</summary>
    public bool IsUnchanged(ReadOnlySpan<byte> key, Revision since)
    {
        Visit();
        return _store.IsUnchanged(key, range.StoredRevision(key, since), _store.Written);
    }

    /// <summary>The same for all keys of [start, end). An empty end is that of the range.</summary>
    public bool IsUnchanged(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, Revision since)
    {
        Visit();
        return _store.IsUnchanged(start, end, range.StoredRevision(new KeyBounds(start, end), since), _store.Written,
            Visit);
    }

    /// <summary>Before the transaction's records are written.</summary>
    public void Dispose() => _snapshot?.Dispose();

    private void Visit() => Visit(keys: 1);

    private void Visit(int keys)
    {
        Visited += keys;
        if (Visited > keysVisitedMax)
            throw TransactionRefusedException.Invalid($"the transaction would look at more than {keysVisitedMax} keys");
    }
}
