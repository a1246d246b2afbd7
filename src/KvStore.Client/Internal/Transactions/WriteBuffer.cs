using Google.Protobuf;
using KvStore.Client.Internal.Updates;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Transactions;

/// <summary>The net effect of the writes of one attempt. Not thread-safe.</summary>
internal sealed class WriteBuffer
{
    /// <summary>The last write of each key, where null is a delete. It overrides the deleted intervals.</summary>
    private readonly Dictionary<KvBytes, BufferedPut?> _keys = [];

    /// <summary>The deleted intervals, sorted and disjoint.</summary>
    private List<KvRange> _deleted = [];

    /// <summary>
    /// The atomic updates, which follow the other writes. The methods that look up keys do not see them.
    /// </summary>
    public PendingUpdates Updates { get; private set; } = new();

    public int KeyCount => _keys.Count;

    public bool DeletesIntervals => _deleted.Count > 0;

    public bool IsEmpty => _keys.Count == 0 && !DeletesIntervals && Updates.IsEmpty;

    /// <summary>All keys and intervals that the attempt writes.</summary>
    public IEnumerable<KvRange> Footprint =>
        _keys.Keys.Select(KvRange.Single).Concat(_deleted).Concat(Updates.Footprint);

    /// <summary>The keys that the attempt increments without reading them.</summary>
    public IEnumerable<KvBytes> AddedKeys =>
        _keys.Where(write => write.Value is { IsAddition: true }).Select(write => write.Key);

    public long Bytes => _keys.Sum(write => (long)write.Key.Length + (write.Value?.Value.Length ?? 0));

    /// <exception cref="KvPreconditionFailedException">The put is an increment, and the key's buffered value is not an
    /// integer or the sum overflows.</exception>
    public void Put(BufferedPut put) => _keys[put.Key] = TryFind(put.Key, out var earlier) ? put.After(earlier) : put;

    /// <summary>
    /// Adds the writes of a later transaction, or changes nothing and returns false if they cannot be combined. A later
    /// write may overwrite an earlier write only if both are puts and the earlier put has no lease. This ensures that
    /// watchers see every creation and deletion, and that the nodes check every lease. Nothing can follow atomic
    /// updates, because the later transaction would not have seen their results.
    /// </summary>
    public bool TryAppend(WriteBuffer later)
    {
        if (!IsEmpty && (DeletesIntervals || later.DeletesIntervals) && !later.IsEmpty) return false;
        if (!Updates.IsEmpty || (!later.Updates.IsEmpty && !IsEmpty)) return false;
        var combined = new List<(KvBytes Key, BufferedPut? Put)>(later._keys.Count);
        foreach (var (key, put) in later._keys)
        {
            if (!_keys.TryGetValue(key, out var earlier)) combined.Add((key, put));
            else if (put is not null && earlier is { Lease.IsNone: true } && TryCombine(earlier, put) is { } both)
                combined.Add((key, both));
            else return false;
        }
        foreach (var (key, put) in combined) _keys[key] = put;
        if (later.DeletesIntervals) _deleted = later._deleted;
        Updates = later.Updates;
        return true;
    }

    public void Delete(KvBytes key) => _keys[key.ToArray()] = null;

    public void Delete(KvRange interval)
    {
        foreach (var key in _keys.Keys.Where(key => KeyIntervals.Contains(interval, key)).ToList()) _keys.Remove(key);
        _deleted = KeyIntervals.Union(_deleted.Append(KeyIntervals.Copy(interval)));
    }

    /// <summary>Returns whether the key was written. The put is null if the last write was a delete.</summary>
    public bool TryFind(KvBytes key, out BufferedPut? put) =>
        _keys.TryGetValue(key, out put) || _deleted.Exists(interval => KeyIntervals.Contains(interval, key));

    /// <summary>Whether the key has a put, a delete or an atomic update.</summary>
    public bool Changes(KvBytes key) => TryFind(key, out _) || Updates.Contains(key);

    /// <summary>
    /// Whether an earlier put or delete affects an update. The client must then compute the update, because a
    /// transaction can write a key only once.
    /// </summary>
    public bool Precedes(Protocol.V1.TransactionPut update) => TryFind(update.Key.Memory, out _)
        || (PendingUpdates.CreatedBy(update) is { } created
            && _deleted.Exists(interval => KeyIntervals.Overlap(interval, created) is not null));

    /// <summary>Returns a copy of the writes within an interval.</summary>
    public WriteBuffer Within(KvRange interval)
    {
        var copy = new WriteBuffer { _deleted = _deleted.FindAll(d => KeyIntervals.Overlap(d, interval) is not null) };
        foreach (var (key, put) in _keys)
            if (KeyIntervals.Contains(interval, key)) copy._keys.Add(key, put);
        return copy;
    }

    /// <summary>Returns the puts within an interval, in no particular order.</summary>
    public IEnumerable<BufferedPut> PutsIn(KvRange interval) =>
        _keys.Values.OfType<BufferedPut>().Where(put => KeyIntervals.Contains(interval, put.Key));

    /// <summary>
    /// Returns operations that write no key twice, as the nodes require. Deleted intervals are split around the puts.
    /// </summary>
    public IEnumerable<KvOperation> ToOperations(SizeLimits limits)
    {
        foreach (var (key, put) in _keys)
            if (put is not null || !Updates.IsDeletedLater(key))
                yield return put?.ToOperation() ?? KvOperation.Delete(key);
        foreach (var interval in _deleted)
        {
            var rest = interval;
            foreach (var key in PutsIn(interval).Select(put => put.Key).Order(KeyIntervals.KeyOrder))
            {
                if (KeyIntervals.WithValidStart(rest with { End = key }, limits) is { } before)
                    yield return KvOperation.DeleteInterval(before);
                rest = rest with { Start = KvRange.Single(key).End };
            }
            if (KeyIntervals.WithValidStart(rest, limits) is { } last) yield return KvOperation.DeleteInterval(last);
        }
        foreach (var update in Updates.Operations) yield return update;
        // The nodes refuse these deletes if a numbered put has created their keys.
        foreach (var (key, put) in _keys)
            if (put is null && Updates.IsDeletedLater(key)) yield return KvOperation.Delete(key);
    }

    /// <summary>
    /// Returns the writes of a copy from <see cref="Within"/> that has no increments. The deleted intervals come first,
    /// because the writes of single keys override them.
    /// </summary>
    public IEnumerable<Protocol.V1.PendingWrite> ToPendingWrites(KvRange within)
    {
        foreach (var interval in _deleted.Select(each => KeyIntervals.Overlap(each, within)).OfType<KvRange>())
            yield return new() { Key = Wrap(interval.Start), End = Wrap(interval.End) };
        foreach (var (key, put) in _keys)
            yield return put is null ? new() { Key = Wrap(key) } : new() { Key = Wrap(key), Value = Wrap(put.Value) };

        static ByteString Wrap(KvBytes bytes) => UnsafeByteOperations.UnsafeWrap(bytes.Memory);
    }

    /// <returns>The combined put. It is null if an increment would fail, or if a put would overwrite an increment and
    /// so hide a failure that the nodes would report.</returns>
    private static BufferedPut? TryCombine(BufferedPut earlier, BufferedPut later)
    {
        if (earlier.IsAddition && !later.IsAddition) return null;
        try
        {
            return later.After(earlier);
        }
        catch (KvPreconditionFailedException)
        {
            return null;
        }
    }
}
