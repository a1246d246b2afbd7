using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Migration;

/// <summary>
/// Creates the leases of a migration from etcd. Until the migration is completed, the records only store their lease
/// ids, so no key can expire.
/// </summary>
internal sealed class MigratedLeases(LeaseTable leases)
{
    public int CountIn(HostedRange range) => leases.All.Count(lease => lease.Keyspace == range.Descriptor.Keyspace);

    /// <summary>Grants the leases and attaches the range's keys. Returns why nothing was done, or null.</summary>
    public string? GrantAndAttach(HostedRange range, CompleteMigration command)
    {
        var given = new HashSet<LeaseId>();
        foreach (var id in command.Leases.Select(lease => new LeaseId(lease.Lease)))
        {
            if (id.IsNone || !given.Add(id)) return $"lease {(long)id.Value} is invalid or listed twice";
            if (leases.Find(id) is not null)
                return $"lease {(long)id.Value} is already in use in the keyspace's group; wait until it has expired, "
                    + "or migrate into a keyspace with a group of its own";
        }
        var attached = range.Attached().ToList();
        if (attached.Find(each => !given.Contains(each.Lease)).Lease is { IsNone: false } missing)
            return $"a key is attached to lease {(long)missing.Value}, which the source no longer has; repeat the "
                + "cut-over";
        leases.Limit(command.LeaseBytesMax);
        var bytes = (long)given.Count * LeaseLimits.LeaseBytes + attached.Sum(each => Lease.BytesOf(each.Key));
        if (!leases.HasRoom(bytes)) return "the leases and their keys exceed the setting LeaseMebibytesMax";
        foreach (var lease in command.Leases)
            leases.Grant(new LeaseId(lease.Lease), lease.TimeToLiveUs, keyspace: range.Descriptor.Keyspace);
        foreach (var (lease, key) in attached) leases.Attach(lease, key);
        return null;
    }
}
