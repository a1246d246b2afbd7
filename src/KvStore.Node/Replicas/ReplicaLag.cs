using KvStore.Raft;

namespace KvStore.Node.Replicas;

/// <summary>
/// Decides whether a replica may be missing changes. Every caller that waits for changes at a replica relies on it:
/// watches, election observers and lock waits. Thread-safe.
/// </summary>
/// <remarks>
/// The limit counts from the first check that found the replica out of date, and not from the replica's last
/// confirmation. After a pause of the whole process, the replica therefore has time to catch up.
/// </remarks>
internal sealed class ReplicaLag
{
    private const long Never = long.MaxValue;

    private long _outdatedSince = Never;
    private ulong _applied;

    /// <summary>Whether the last check found the replica out of date, however briefly.</summary>
    public bool IsSuspected => Volatile.Read(ref _outdatedSince) != Never;

    /// <summary>
    /// Returns a transient error if the replica has been out of date for <see cref="NodeOptions.WatchLeaderlessMax"/>.
    /// A replica is out of date while it knows no leader, or has not recently applied all that its group had committed.
    /// </summary>
    public NodeError? Check(GroupReplica replica, NodeOptions options, MonotonicTime now)
    {
        var view = replica.View;
        var hasLeader = view.Leader != NodeId.None;
        // A leader acknowledges a write only after applying it, so no replica is better than a leader that is merely
        // slow. A leader that applies nothing may have been replaced, unless it is the sole voter.
        if (hasLeader && (options.RecoveryPointInterval is null || Readiness.IsFresh(replica, now)
            || view.Configuration.IsSoleVoter(replica.Id) || (view.IsLeader && HasAdvanced(replica.Applied))))
        {
            Volatile.Write(ref _outdatedSince, Never);
            return null;
        }
        var since = Interlocked.CompareExchange(ref _outdatedSince, now.Nanoseconds, Never);
        if (since == Never || now - new MonotonicTime(since) < options.WatchLeaderlessMax) return null;
        return new NodeError(NodeErrorCode.Unavailable,
            $"this node has {(hasLeader ? "lagged behind the" : "seen no")} leader of group {replica.Group} for "
            + $"{options.WatchLeaderlessMax.TotalSeconds:0.#} s and may be missing changes; resume on another node");
    }

    private bool HasAdvanced(LogIndex applied) => Interlocked.Exchange(ref _applied, applied.Value) < applied.Value;
}
