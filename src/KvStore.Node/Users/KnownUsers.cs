using KvStore.Node.Consensus;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Users;

namespace KvStore.Node.Users;

/// <summary>
/// The users as this node's replica of the meta group has them, and how old that knowledge is. A node that is never
/// asked sends nothing for it. Thread-safe.
/// </summary>
internal sealed class KnownUsers(ReplicaRegistry replicas, ReadPath reads, ITimeSource time)
{
    /// <summary>A second short of the 5 s in which withdrawn rights end: running calls are checked in turns.</summary>
    public static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(4);
    /// <summary>So often a node in use asks the group, which leaves it the time of an election.</summary>
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(500);

    private volatile UserTable _last = UserTable.Empty;
    private long _nextRenewal = long.MinValue;

    /// <summary>As old as it may be; after a start that of the last checkpoint.</summary>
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

    /// <summary>False when this node has heard, since its start, that there are none.</summary>
    public bool MayExist => replicas.View.Find(GroupId.Meta) is not { HasCaughtUp: true } || !Last.IsEmpty;

    /// <summary>
    /// With every change that was committed <see cref="AgeMax"/> ago or earlier; null: this node cannot tell.
    /// </summary>
    public UserTable? Recent()
    {
        if (replicas.View.Find(GroupId.Meta) is not { HasCaughtUp: true, StoppedReason: null } replica) return null;
        // In this order: what is read after the time is at least as new as it says.
        var (since, users, now) = (replica.FreshSince, replica.Machine?.Users, time.Now);
        if (now - since >= RenewalInterval) Renew(replica, now);
        return now - since <= AgeMax ? users : null;
    }

    /// <summary>With every change that was committed before the call.</summary>
    /// <exception cref="NodeException">The group does not answer.</exception>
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
