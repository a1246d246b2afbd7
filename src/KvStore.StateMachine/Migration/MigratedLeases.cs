using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Migration;

/// <summary>
/// Creates the leases of a migration from etcd. Until the migration is completed, the records only store their lease
/// ids, so no key can expire.
/// </summary>
internal sealed class MigratedLeases(LeaseTable leases)
{
    public int CountIn(HostedRange range) => leases.All.Count(lease => lease.Keyspace == range.Descriptor.Keyspace);

    /// <summary>Grants the leases and attaches the range's keys. Returns why nothing was done, or null.</summary>
    public Refusal? GrantAndAttach(HostedRange range, CompleteMigration command)
    {
        var given = new HashSet<LeaseId>();
        foreach (var id in command.Leases.Select(lease => new LeaseId(lease.Lease)))
        {
            if (id.IsNone || !given.Add(id)) return new(RefusalCode.InvalidMigratedLease, (long)id.Value);
            if (leases.Find(id) is not null)
                return new(RefusalCode.MigratedLeaseInUse, (long)id.Value);
        }
        var attached = range.Attached().ToList();
        if (attached.Find(each => !given.Contains(each.Lease)).Lease is { IsNone: false } missing)
            return new(RefusalCode.MigratedLeaseMissing, (long)missing.Value);
        leases.Limit(command.LeaseBytesMax);
        var bytes = (long)given.Count * LeaseLimits.LeaseBytes + attached.Sum(each => Lease.BytesOf(each.Key));
        if (!leases.HasRoom(bytes)) return new(RefusalCode.MigratedLeasesTooLarge);
        foreach (var lease in command.Leases)
            leases.Grant(new LeaseId(lease.Lease), lease.TimeToLiveUs, keyspace: range.Descriptor.Keyspace);
        foreach (var (lease, key) in attached) leases.Attach(lease, key);
        return null;
    }
}
