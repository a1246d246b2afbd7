using KvStore.Node.Reads;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Leases;

namespace KvStore.Node.Leases;

/// <summary>
/// Linearizable reads of the lease table, at the group's leader. The table belongs to the apply worker, which therefore
/// carries them out.
/// </summary>
internal sealed class LeaseReads(ReadPath reads, ITimeSource time)
{
    /// <summary>Returns null if the group knows nothing of the lease.</summary>
    public async Task<LeaseView?> FindAsync(GroupId group, LeaseId id, int keysMax, CancellationToken cancellationToken)
    {
        // A transaction across groups is acknowledged before its parts have attached and detached their keys.
        if (keysMax > 0) await reads.AwaitWritersAsync(group, cancellationToken);
        return await ReadAsync(group, (table, groupTime) => Describe(table, id, keysMax, groupTime), cancellationToken);
    }

    private static LeaseView? Describe(LeaseTable table, LeaseId id, int keysMax, ulong groupTime)
    {
        if (table.Find(id) is not { } lease) return null;
        var remaining = lease is { IsOwn: true, Phase: LeasePhase.Live } && lease.Deadline > groupTime
            ? TimeSpan.FromMicroseconds(lease.Deadline - groupTime) : TimeSpan.Zero;
        return new LeaseView(id, TimeSpan.FromMicroseconds(lease.TimeToLive), remaining,
            !table.IsLive(id) || (lease.IsOwn && remaining == TimeSpan.Zero),
            [.. lease.Users], [.. lease.Keys.Take(keysMax).Select(key => new LeaseKey(key.Keyspace, key.Key))])
        {
            Granter = lease.Granter, Keyspace = lease.Keyspace,
        };
    }

    /// <summary>A keyspace's live leases with greater ids, in order; with a granter, only that one's.</summary>
    public Task<IReadOnlyList<LeaseId>> ListAsync(GroupId group, LeaseId after, int limit, uint? granter,
        CancellationToken cancellationToken, KeyspaceId keyspace = default) =>
        ReadAsync<IReadOnlyList<LeaseId>>(group, (table, groupTime) =>
        [.. table.All.Where(
            lease => lease is { IsOwn: true, Phase: LeasePhase.Live } && lease.Deadline > groupTime
                && (granter is null || lease.Granter == granter) && lease.Keyspace == keyspace
                && lease.Id.CompareTo(after) > 0).Take(limit).Select(lease => lease.Id)], cancellationToken);

    private async Task<T> ReadAsync<T>(GroupId group, Func<LeaseTable, ulong, T> read,
        CancellationToken cancellationToken) =>
        await reads.InspectAsync(group, ReadConsistency.Linearizable,
            (machine, replica) => read(machine.Leases, replica.GroupTimeAt(time.Now)), cancellationToken);
}
