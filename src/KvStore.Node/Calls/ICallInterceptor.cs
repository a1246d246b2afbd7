using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;

namespace KvStore.Node.Calls;

/// <summary>
/// May delay or answer commands before they are proposed. Runs on the <see cref="GroupCalls"/> worker.
/// </summary>
internal interface ICallInterceptor
{
    /// <summary>
    /// Offers a command that has reached its group's leader. Returns false if the caller should propose it.
    /// </summary>
    bool TryTake(GroupReplica replica, GroupProposal proposal);

    /// <summary>Called in every iteration of the worker. Returns the latest time for the next call, or null.</summary>
    MonotonicTime? Tick(MonotonicTime now);

    /// <summary>Called when the node has stopped. It must fail every waiting caller.</summary>
    void Abandon(NodeError error);
}
