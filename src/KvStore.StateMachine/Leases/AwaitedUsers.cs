using KvStore.Raft;

namespace KvStore.StateMachine.Leases;

/// <summary>
/// The leases for which each other group has yet to confirm a step. They are kept per group, so that the backlog of an
/// unreachable group delays no other group.
/// </summary>
internal sealed class AwaitedUsers
{
    private readonly SortedDictionary<GroupId, SortedSet<LeaseId>> _byUser = [];

    public void Add(LeaseId lease, IEnumerable<GroupId> users)
    {
        foreach (var user in users)
        {
            if (!_byUser.TryGetValue(user, out var leases)) _byUser.Add(user, leases = []);
            leases.Add(lease);
        }
    }

    /// <summary>Records a confirmation. Returns false if it was not awaited.</summary>
    public bool Remove(LeaseId lease, GroupId user)
    {
        if (!_byUser.TryGetValue(user, out var leases) || !leases.Remove(lease)) return false;
        if (leases.Count == 0) _byUser.Remove(user);
        return true;
    }

    /// <summary>Returns the groups that have yet to confirm the step for a lease, in order of id.</summary>
    public IEnumerable<GroupId> Of(Lease lease) =>
        lease.Users.Where(user => _byUser.TryGetValue(user, out var leases) && leases.Contains(lease.Id));

    /// <summary>Returns the next batch of leases for each group.</summary>
    public IReadOnlyList<LeaseNotice> NextNotices() => _byUser.Count == 0 ? []
        : [.. _byUser.Select(each => new LeaseNotice(each.Key, [.. each.Value.Take(LeaseLimits.LeasesPerCommandMax)]))];
}
