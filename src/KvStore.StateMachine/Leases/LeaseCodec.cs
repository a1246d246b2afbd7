using KvStore.Raft;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Leases;

/// <summary>Converts a lease, without its keys, to and from its stored form.</summary>
internal static class LeaseCodec
{
    /// <param name="lease">The lease.</param>
    /// <param name="openUsers">The groups that have yet to close the lease.</param>
    public static LeaseState ToRecord(Lease lease, IEnumerable<GroupId> openUsers) => new()
    {
        Lease = lease.Id.Value, TimeToLiveUs = lease.TimeToLive, DeadlineUs = lease.Deadline,
        Phase = (uint)lease.Phase, Foreign = !lease.IsOwn, Ticket = lease.Ticket, Granter = lease.Granter,
        Users = { lease.Users.Select(user => user.Value) }, NotRenewable = !lease.IsRenewable,
        EndsWithKeys = lease.EndsWithKeys, KeyspaceId = lease.Keyspace.Value, SourceLease = lease.Source,
        OpenUsers = { openUsers.Select(user => user.Value) },
    };

    public static Lease FromRecord(LeaseState record)
    {
        var lease = new Lease(new LeaseId(record.Lease), record.TimeToLiveUs, !record.Foreign)
        {
            Phase = (LeasePhase)record.Phase, Deadline = record.DeadlineUs, Ticket = record.Ticket,
            Granter = record.Granter, EndsWithKeys = record.EndsWithKeys, Keyspace = new KeyspaceId(record.KeyspaceId),
            IsRenewable = !record.NotRenewable, Source = record.SourceLease,
        };
        foreach (var user in record.Users) lease.AddUser(new GroupId(user));
        return lease;
    }
}
