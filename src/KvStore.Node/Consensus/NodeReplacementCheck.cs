using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Asks the leader of the meta group whether a node is down and may be replaced. The check runs on the group's loop,
/// which tracks the followers' liveness, and proposes nothing.
/// </summary>
internal sealed class NodeReplacementCheck(NodeId node)
{
    private readonly TaskCompletionSource<NodeError?> _result = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public NodeId Node => node;

    /// <summary>The reason why the node cannot be replaced now, or null if it can.</summary>
    public Task<NodeError?> Result => _result.Task;

    public void Complete(NodeError? error) => _result.TrySetResult(error);
}
