using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Consensus;

/// <summary>The work that the features of higher layers do on a group's loop while its replica leads.</summary>
internal interface ILeaderTasks
{
    /// <summary>Called in every iteration that involves the replica, whatever its role is.</summary>
    void Run(MonotonicTime now);

    /// <summary>Records the newest cluster version that a node supports, as reported in a heartbeat response.</summary>
    void ObserveVersion(NodeId node, uint version, MonotonicTime now);

    /// <summary>Returns why a change of the cluster map must not be proposed, or null if it may be.</summary>
    NodeError? Validate(ChangeClusterMap change, MonotonicTime now);

    /// <summary>Returns why the node cannot be replaced now, or null if it can.</summary>
    NodeError? CheckReplaceable(NodeId node, MonotonicTime now);
}
