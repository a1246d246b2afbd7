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

    /// <summary>The keys that the attempt has deleted after a numbered put that may create them.</summary>
    private readonly HashSet<KvBytes> _deletedLater = [];

    public bool IsEmpty => _updates.Count == 0;

    /// <summary>All keys and intervals that the updates may write.</summary>
    public IEnumerable<KvRange> Footprint => _updates.Keys.Select(KvRange.Single).Concat(_numbered.Values);

    public IEnumerable<KvOperation> Operations => _updates.Values.Select(KvOperation.Of);

    public bool Contains(KvBytes key) => !IsEmpty && _updates.ContainsKey(key);

    public bool IsDeletedLater(KvBytes key) => _deletedLater.Contains(key);

    /// <summary>Returns <see cref="IsDeletedLater"/>, and forgets the key.</summary>
    public bool TakeLaterDelete(KvBytes key) => _deletedLater.Remove(key);

    /// <summary>Records a delete that must follow the updates, if a numbered put may create its key.</summary>
    /// <exception cref="KvInvalidArgumentException">The key has an update.</exception>
    public void NoteDelete(KvBytes key)
    {
        RequireNone(key);
        if (MayCreate(key)) _deletedLater.Add(key.ToArray());
    }

    /// <summary>Whether a numbered put may create the key.</summary>
    public bool MayCreate(KvBytes key) =>
        _numbered.Count > 0 && _numbered.Values.Any(created => KeyIntervals.Contains(created, key));

    /// <exception cref="KvInvalidArgumentException">The key has an update.</exception>
    public void RequireNone(KvBytes key)
    {
        if (Contains(key)) throw Overwritten(key);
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
            if (CreatedBy(put) is { } created) _numbered.Add(key, created);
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

    /// <summary>Removes an update if it is still pending.</summary>
    public void Remove(V1.TransactionPut update)
    {
        if (!ReferenceEquals(_updates.GetValueOrDefault(update.Key.Memory), update)) return;
        _updates.Remove(update.Key.Memory);
        _numbered.Remove(update.Key.Memory);
    }

    /// <summary>Returns the interval in which a numbered put may create keys, or null for any other update.</summary>
    public static KvRange? CreatedBy(V1.TransactionPut put)
    {
        if (put.Update.NumberedPut is not { } numbered) return null;
        var (start, end) = NumberedKeys.IntervalOf(numbered.Prefix.Span);
        return new KvRange(start, end);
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
