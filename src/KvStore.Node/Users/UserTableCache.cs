using KvStore.Node.Consensus;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Users;

namespace KvStore.Node.Users;

/// <summary>
/// Provides the user table from this node's replica of the meta group, and tracks how stale it may be. The node
/// confirms its freshness with the group only while the table is in use. Thread-safe.
/// </summary>
internal sealed class UserTableCache(ReplicaRegistry replicas, ReadPath reads, ITimeSource time)
{
    /// <summary>
    /// The maximum age of the user table. Revoked permissions must stop working within 5 s. This limit uses 4 s of that
    /// time, and leaves one second for the periodic permission check of calls that are already running.
    /// </summary>
    public static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(4);
    /// <summary>
    /// How often a node confirms that the table is current while it is in use. The interval leaves enough time for an
    /// election before <see cref="AgeMax"/> is reached.
    /// </summary>
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(500);

    private volatile UserTable _last = UserTable.Empty;
    private long _nextRenewal = long.MinValue;

    /// <summary>
    /// The newest known user table, which may be arbitrarily stale. After a start, it comes from the last checkpoint.
    /// </summary>
    public UserTable Last
    {
        get
        {
            if (replicas.View.Find(GroupId.Meta)?.Machine?.Users is { } users
                && users.Version > _last.Version)
                return _last = users;
            return _last;
        }
    }

    /// <summary>
    /// Whether users may exist. It is false only if the node has caught up since its start and found no users.
    /// </summary>
    public bool MayExist => replicas.View.Find(GroupId.Meta) is not { HasCaughtUp: true } || !Last.IsEmpty;

    /// <summary>
    /// Returns a table that includes every change committed at least <see cref="AgeMax"/> ago, or null if this node
    /// cannot guarantee that.
    /// </summary>
    public UserTable? Recent()
    {
        if (replicas.View.Find(GroupId.Meta) is not { HasCaughtUp: true, StoppedReason: null } replica) return null;
        // Read the freshness time first, so that the table is at least as new as that time.
        var (since, users, now) = (replica.FreshSince, replica.Machine?.Users, time.Now);
        if (now - since >= RenewalInterval) Renew(replica, now);
        return now - since <= AgeMax ? users : null;
    }

    /// <summary>Returns a table that includes every change committed before the call.</summary>
    /// <exception cref="NodeException">The meta group does not respond.</exception>
    public ValueTask<UserTable> ReadAsync(CancellationToken cancellationToken) =>
        reads.InspectAsync(GroupId.Meta, ReadConsistency.FollowerQuorum, static (machine, _) => machine.Users,
            cancellationToken);

    private void Renew(GroupReplica replica, MonotonicTime now)
    {
        var due = Volatile.Read(ref _nextRenewal);
        if (now.Nanoseconds >= due
            && Interlocked.CompareExchange(ref _nextRenewal, (now + RenewalInterval).Nanoseconds, due) == due)
            replica.Loop.Post(LoopInput.Read(replica, new ReadWaiter()));
    }
}
