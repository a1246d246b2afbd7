using KvStore.Raft;
using KvStore.StateMachine.Leases;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// The leases of the keys that have been copied to this group for a range that it does not own yet. Another group's
/// lease is called settled once this group has confirmed it or has learned that it ended. From then on, only the lease
/// table determines whether the lease is alive.
/// </summary>
internal sealed class StagedLeases(GroupId group)
{
    private readonly SortedDictionary<AttachedKey, LeaseId> _keys = [];
    private readonly Dictionary<LeaseId, int> _keyCounts = [];
    private readonly SortedSet<LeaseId> _settled = [];
    private readonly SortedSet<LeaseId> _unsettled = [];

    /// <summary>The staged keys that have a lease, in key order.</summary>
    public IReadOnlyCollection<KeyValuePair<AttachedKey, LeaseId>> Keys => _keys;

    /// <summary>The settled leases, in order of id.</summary>
    public IReadOnlyCollection<LeaseId> Settled => _settled;

    /// <summary>
    /// The leases that this group has neither confirmed nor found to be ended, in order of id. Each has at least one
    /// copied key.
    /// </summary>
    public IReadOnlyCollection<LeaseId> Unsettled => _unsettled;

    /// <summary>Records the lease of a key's newest version, which may be none.</summary>
    public void Set(AttachedKey key, LeaseId lease)
    {
        if (_keys.Remove(key, out var before) && --_keyCounts[before] == 0)
        {
            _keyCounts.Remove(before);
            _unsettled.Remove(before);
        }
        if (lease.IsNone) return;
        _keys.Add(key, lease);
        _keyCounts[lease] = _keyCounts.GetValueOrDefault(lease) + 1;
        if (lease.Owner != group && !_settled.Contains(lease)) _unsettled.Add(lease);
    }

    public void Settle(LeaseId lease)
    {
        _settled.Add(lease);
        _unsettled.Remove(lease);
    }
}
