using Google.Protobuf;
using KvStore.Client.Transactions;
using KvStore.Shared.Updates;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Updates;

/// <summary>
/// The atomic updates that an attempt of <c>RunAsync</c> leaves to the nodes, at most one for each key. Not
/// thread-safe.
/// </summary>
internal sealed class PendingUpdates
{
    private readonly Dictionary<KvBytes, V1.TransactionPut> _updates = [];

    /// <summary>For the counter of each numbered put, the interval in which the put may create keys.</summary>
    private readonly Dictionary<KvBytes, KvRange> _numbered = [];

    public bool IsEmpty => _updates.Count == 0;

    /// <summary>All keys and intervals that the updates may write.</summary>
    public IEnumerable<KvRange> Footprint => _updates.Keys.Select(KvRange.Single).Concat(_numbered.Values);

    public IEnumerable<KvOperation> Operations => _updates.Values.Select(KvOperation.Of);

    /// <exception cref="KvInvalidArgumentException">The key has an update.</exception>
    public void RequireNone(KvBytes key)
    {
        if (!IsEmpty && _updates.ContainsKey(key)) throw Overwritten(key);
    }

    /// <exception cref="KvInvalidArgumentException">An update may write a key of the interval.</exception>
    public void RequireNone(KvRange interval)
    {
        if (FindIn(interval) is { } update) throw Overwritten(update.Key.Memory);
    }

    /// <summary>
    /// Adds an update and takes ownership of it. Returns false if the key already has an update, unless both are
    /// numbered puts that differ only in their values.
    /// </summary>
    public bool TryAdd(V1.TransactionPut put)
    {
        KvBytes key = put.Key.Memory;
        if (_updates.TryAdd(key, put))
        {
            if (put.Update.NumberedPut is not { } numbered) return true;
            var (start, end) = NumberedKeys.IntervalOf(numbered.Prefix.Span);
            _numbered.Add(key, new KvRange(start, end));
            return true;
        }
        var earlier = _updates[key];
        if (put.Update.NumberedPut is not { } later || SettingsOf(earlier) != SettingsOf(put)) return false;
        earlier.Update.NumberedPut.Values.AddRange(later.Values);
        return true;
    }

    /// <summary>Returns an update that may write a key of the interval, or null if there is none.</summary>
    public V1.TransactionPut? FindIn(KvRange interval)
    {
        if (IsEmpty) return null;
        foreach (var (counter, created) in _numbered)
            if (KeyIntervals.Overlap(interval, created) is not null) return _updates[counter];
        return interval == KvRange.Single(interval.Start) ? _updates.GetValueOrDefault(interval.Start)
            : _updates.Values.FirstOrDefault(put => KeyIntervals.Contains(interval, put.Key.Memory));
    }

    public void Remove(KvBytes key)
    {
        _updates.Remove(key);
        _numbered.Remove(key);
    }

    private static KvInvalidArgumentException Overwritten(KvBytes key) =>
        new($"The write would overwrite the result of the update of {FailureTranslation.Show(key.Span)}, which has not "
            + "been computed yet. Make the write before the update, or read the key in between.")
        {
            Reason = KvErrorReason.DuplicateKey,
        };

    private static (ByteString? Prefix, ulong Lease, ulong Ttl, ulong InitialTtl) SettingsOf(
        V1.TransactionPut put) => (put.Update.NumberedPut?.Prefix, put.Lease, put.TtlMs, put.Update.InitialTtlMs);
}
