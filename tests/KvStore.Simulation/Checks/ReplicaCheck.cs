using KvStore.Raft;

namespace KvStore.Simulation.Checks;

/// <summary>
/// The base class of the checks that verify a Raft invariant by observing replicas. <c>ReplicaBook</c> calls a method
/// of the check for each event, and only afterwards updates its copy of the replica's log.
/// </summary>
internal abstract class ReplicaCheck(string name, Findings findings)
{
    public virtual void Started(ObservedReplica replica, RaftInitialState start) { }

    /// <summary>Called before the entries are added to the copy of the log.</summary>
    public virtual void Logging(ObservedReplica replica, IReadOnlyList<Entry> entries) { }

    public virtual void BecameLeader(ObservedReplica replica, Term term) { }

    /// <summary>Called when the commit index advances beyond <see cref="ObservedReplica.Commit"/>.</summary>
    public virtual void Committed(ObservedReplica replica, LogIndex commit) { }

    public virtual void Applied(ObservedReplica replica, LogIndex index, ulong hash) { }

    /// <summary>Called when a message is sent. The message may never arrive.</summary>
    public virtual void Sent(ObservedReplica replica, in SentMessage message) { }

    protected void Report(string what) => findings.Report(name, what);
}

/// <summary>The fields of a sent Raft message that the checks use.</summary>
internal readonly record struct SentMessage(MessageKind Kind, ReplicaId To, Term Term, LogIndex Index, bool Reject);
