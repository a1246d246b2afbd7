using KvStore.Node.Reads;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Leases;
using KvStore.Storage.Engine;

namespace KvStore.Node.Leases;

/// <summary>
/// Serves linearizable reads of the lease table on the group's leader. The reads run on the apply worker, which owns
/// the table.
/// </summary>
internal sealed class LeaseReads(ReadPath reads, ITimeSource time)
{
    /// <summary>Describes a lease, or returns null if the group has no record of it.</summary>
    /// <param name="cover">The sorted intervals that decide <see cref="LeaseView.IsCovered"/>, or null.</param>
    public async Task<LeaseView?> FindAsync(GroupId group, LeaseId id, int keysMax, CancellationToken cancellationToken,
        IReadOnlyList<KeyBounds>? cover = null)
    {
        // If the lease's keys are requested, wait for cross-group transactions in progress. Such a transaction is
        // acknowledged before each group has attached or detached its keys.
        if (keysMax > 0 || cover is not null) await reads.AwaitWritersAsync(group, cancellationToken);
        return await ReadAsync(group, (machine, left) => Describe(machine, id, keysMax, cover, left),
            cancellationToken);
    }

    private static LeaseView? Describe(GroupStateMachine machine, LeaseId id, int keysMax,
        IReadOnlyList<KeyBounds>? cover, Func<Lease, TimeSpan> left)
    {
        var table = machine.Leases;
        if (table.Find(id) is not { } lease) return null;
        var remaining = left(lease);
        var isAboutToEnd = remaining == TimeSpan.Zero && MayAcceptPuts(machine, lease);
        return new LeaseView(id, TimeSpan.FromMicroseconds(lease.TimeToLive), remaining,
            !isAboutToEnd && (!table.IsLive(id) || (lease.IsOwn && remaining == TimeSpan.Zero)),
            [.. lease.Users], [.. lease.Keys.Take(keysMax).Select(key => new LeaseKey(key.Keyspace, key.Key))])
        {
            Granter = lease.Granter, Keyspace = lease.Keyspace, IsAboutToEnd = isAboutToEnd,
            IsCovered = cover is not null && lease.HasKeysOnlyIn(cover),
        };
    }

    /// <summary>
    /// Whether a group may still accept a put with an own lease. The leader's clock cannot rule that out, because the
    /// next leader's clock may be behind it. Only the time in the log is final.
    /// </summary>
    private static bool MayAcceptPuts(GroupStateMachine machine, Lease lease) =>
        lease.IsOwn && machine is { Leases: { ClosesLeases: true } table, Role.IsClosed: false }
        && (table.IsLive(lease.Id) || table.IsClosing(lease.Id));

    /// <summary>
    /// Lists a keyspace's live leases with ids greater than <paramref name="after"/>, in order. If a granter is given,
    /// only the leases that this user granted are listed.
    /// </summary>
    public Task<IReadOnlyList<LeaseId>> ListAsync(GroupId group, LeaseId after, int limit, uint? granter,
        CancellationToken cancellationToken, KeyspaceId keyspace = default) =>
        ReadAsync<IReadOnlyList<LeaseId>>(group, (machine, left) =>
        [.. machine.Leases.All.Where(
            lease => (left(lease) > TimeSpan.Zero || MayAcceptPuts(machine, lease))
                && (granter is null || lease.Granter == granter) && lease.Keyspace == keyspace
                && lease.Id.CompareTo(after) > 0).Take(limit).Select(lease => lease.Id)], cancellationToken);

    /// <param name="read">Takes the state, and a function that gives the remaining time of a lease.</param>
    private async Task<T> ReadAsync<T>(GroupId group, Func<GroupStateMachine, Func<Lease, TimeSpan>, T> read,
        CancellationToken cancellationToken) =>
        await reads.InspectAsync(group, ReadConsistency.Linearizable, (machine, replica) =>
        {
            var now = replica.GroupTimeAt(time.Now);
            return read(machine, lease => lease is { IsOwn: true, Phase: LeasePhase.Live }
                && machine.Leases.DeadlineAt(lease, machine.AppliedTerm, now) is var deadline && deadline > now
                    ? TimeSpan.FromMicroseconds(lease.Source != 0 ? lease.TimeToLive : deadline - now)
                    : TimeSpan.Zero);
        }, cancellationToken);
}
