using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Membership;

/// <summary>kvstore.v1.Recovery: answered by the node that is asked, whoever leads.</summary>
internal sealed class RecoveryService(KvNode node, ITimeSource time) : Recovery.RecoveryBase
{
    public override async Task<TakeOverResponse> TakeOver(TakeOverRequest request, ServerCallContext context)
    {
        var group = new GroupId(request.GroupId);
        NodeId[] lost = [.. request.LostNodes.Select(id => new NodeId(id))];
        if (lost.Contains(node.Id))
            throw Errors.ToRpc(new NodeError(NodeErrorCode.InvalidArgument, $"lost_nodes: node {node.Id} is this one"));
        var recovery = new RecoveryMark(lost, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        if (await node.TakeOverAsync(group, recovery).ConfigureAwait(false) is { } reason)
            throw Errors.ToRpc(
                new NodeError(NodeErrorCode.FailedPrecondition, $"group {group} is not taken over: {reason}"));
        if (group != GroupId.Meta && node.Map?.ClusterVersion >= ClusterVersions.ChangingMap
            && await MarkAsync(recovery, context).ConfigureAwait(false) is { } error)
            throw Errors.ToRpc(
                error with { Message = $"group {group} is taken over, but the map does not say so: {error.Message}" });
        return new TakeOverResponse();
    }

    /// <summary>The meta group may have kept its quorum, and then knows of nothing.</summary>
    private Task<NodeError?> MarkAsync(RecoveryMark recovery, ServerCallContext context)
    {
        var done = new TaskCompletionSource<NodeError?>(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Propose(GroupId.Meta, Node.Membership.TakeOver.MarkOf(recovery), CallTime.Deadline(context, time),
            CallRetry.UntilAnswered, (_, _, error) => done.SetResult(error));
        return done.Task;
    }
}
