using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Leases;

/// <summary>
/// The ended leases that still have keys in a group. Apply cannot delete indexed keys, so it remembers how far it has
/// skipped them. That position only avoids useless work, and is not replicated.
/// </summary>
internal sealed class EndedLeases
{
    private readonly SortedDictionary<LeaseId, Lease> _all = [];

    /// <summary>Each lease that may have unindexed keys, with a key before which it has only indexed ones.</summary>
    private readonly SortedDictionary<LeaseId, AttachedKey> _firstUnindexed = [];

    public int Count => _all.Count;

    /// <summary>Adds a lease, or records that it has got another key.</summary>
    public void Add(Lease lease) => (_all[lease.Id], _firstUnindexed[lease.Id]) = (lease, default);

    public void Remove(LeaseId id)
    {
        _all.Remove(id);
        _firstUnindexed.Remove(id);
    }

    /// <summary>Forgets which keys were skipped, because they may no longer be indexed.</summary>
    public void ResumeIndexedKeys()
    {
        foreach (var id in _all.Keys) _firstUnindexed[id] = default;
    }

    /// <summary>Returns the first keys that are neither indexed nor locked, in order of lease and key.</summary>
    public List<AttachedKey> KeysToDelete(int most, Func<AttachedKey, bool> isIndexed, Func<AttachedKey, bool> isLocked)
    {
        var (keys, skipped) = (new List<AttachedKey>(), new List<(LeaseId, AttachedKey?)>());
        foreach (var (id, from) in _firstUnindexed)
        {
            AttachedKey? first = null;
            foreach (var key in _all[id].KeysFrom(from))
            {
                if (isIndexed(key)) continue;
                first ??= key;
                if (!isLocked(key)) keys.Add(key);
                if (keys.Count == most) break;
            }
            skipped.Add((id, first));
            if (keys.Count == most) break;
        }
        foreach (var (id, first) in skipped)
        {
            if (first is { } key) _firstUnindexed[id] = key;
            else _firstUnindexed.Remove(id);
        }
        return keys;
    }

    /// <summary>Returns the keys in an interval, in order of lease and key.</summary>
    public IEnumerable<(LeaseId Lease, ReadOnlyMemory<byte> Key)> KeysIn(KeyspaceId keyspace, KeyBounds keys) =>
        _all.Values.SelectMany(
            lease => lease.KeysFrom(new AttachedKey(keyspace, keys.Start))
                .TakeWhile(each => each.Keyspace == keyspace && keys.Contains(each.Key.Span)),
            (lease, each) => (lease.Id, each.Key));
}
