using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;

namespace KvStore.Node.Calls;

/// <summary>Runs on the worker of the calls, and may hold back or answer commands before they are proposed.</summary>
internal interface ICallInterceptor
{
    /// <summary>Returns false if the caller should propose the command, which has reached its group's leader.</summary>
    bool TryTake(GroupReplica replica, GroupProposal proposal);

    /// <summary>Called in every turn. Returns when it must be called again at the latest, or null.</summary>
    MonotonicTime? Tick(MonotonicTime now);

    /// <summary>The node has stopped, and every waiting caller must be answered.</summary>
    void Abandon(NodeError error);
}
