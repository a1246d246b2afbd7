using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Serves the reads of one transaction from the stored data, overlaid with the transaction's own writes. It also counts
/// the visited keys.
/// </summary>
internal sealed class TransactionReads(HostedRange range, StagedWrites staged,
    int keysVisitedMax = TransactionLimits.KeysVisitedMax) : IDisposable
{
    private readonly RangeStore _store = range.Store;
    private RangeSnapshot? _snapshot;

    public int Visited { get; private set; }

    /// <summary>Gets a key's metadata. Returns false and the default state if the key does not exist.</summary>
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
    /// Enumerates the existing keys of [start, end). An empty end means the end of the range. If the transaction
    /// already has staged writes, no more may be staged during the enumeration.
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

    /// <summary>Enumerates the keys of [start, end) at an earlier revision, without the staged writes.</summary>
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

    /// <summary>
    /// Whether no key of [start, end) has had a put or delete after a revision. An empty end means the end of the
    /// range.
    /// </summary>
    public bool IsUnchanged(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, Revision since)
    {
        Visit();
        return _store.IsUnchanged(start, end, range.StoredRevision(new KeyBounds(start, end), since), _store.Written,
            Visit);
    }

    /// <summary>Releases the snapshot. This must be called before the transaction's records are written.</summary>
    public void Dispose() => _snapshot?.Dispose();

    private void Visit() => Visit(keys: 1);

    private void Visit(int keys)
    {
        Visited += keys;
        if (Visited > keysVisitedMax)
            throw TransactionRefusedException.Invalid(new(RefusalCode.TooManyKeysVisited, keysVisitedMax));
    }
}
