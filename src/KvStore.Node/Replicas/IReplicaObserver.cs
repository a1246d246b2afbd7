using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Replicas;

/// <summary>
/// Observes the entries that a node's replicas log and apply, so that the simulator can check its invariants. Each
/// method is called on the worker that does the work, in order, and must be quick and must not throw. A production
/// server has no observer.
/// </summary>
internal interface IReplicaObserver
{
    /// <summary>Called when a replica starts with this durable state.</summary>
    void Started(GroupReplica replica, RaftInitialState start);

    /// <summary>
    /// Called when entries are submitted to the WAL. They replace all logged entries from the first entry's index on.
    /// </summary>
    void Logged(GroupReplica replica, IReadOnlyList<Entry> entries);

    /// <summary>Called when the log is reset to begin after an installed Raft snapshot.</summary>
    void Reset(GroupReplica replica, LogIndex index, Term term);

    /// <summary>Called after an entry was applied, with the resulting state hash.</summary>
    void Applied(GroupReplica replica, Entry entry, ulong hash);

    /// <summary>Called when the state machine has switched to an installed Raft snapshot.</summary>
    void Switched(GroupReplica replica, LogIndex applied, ulong hash);

    /// <summary>Called when a coordinator has found out whether the conditions of a transaction hold.</summary>
    void Validated(WriteBatch batch, CommitProtocol protocol)
    {
    }
}
