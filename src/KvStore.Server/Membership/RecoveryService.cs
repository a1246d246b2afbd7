using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Repair;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Membership;

/// <summary>
/// Implements kvstore.v1.Recovery. The node that receives a call serves it, whether or not it is a leader.
/// </summary>
internal sealed class RecoveryService(KvNode node, ITimeSource time)
{
    public async Task<TakeOverResponse> TakeOver(TakeOverRequest request, RequestContext context)
    {
        var group = new GroupId(request.GroupId);
        NodeId[] lost = [.. request.LostNodes.Select(id => new NodeId(id))];
        if (lost.Contains(node.Id))
            throw NodeException.Invalid(
                $"lost_nodes: node {node.Id} is the node that received this request, so it is not lost");
        var recovery = new QuorumRecovery(lost, Ambient.Time.GetUtcNow().ToUnixTimeMilliseconds());
        if (await TakeOverAsync(group, recovery, request.AbandonedKeyspaces).ConfigureAwait(false) is { } reason)
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"recovery of group {group} was refused: {reason}");
        if (group != GroupId.Meta && node.Map is not null
            && await MarkAsync(recovery, context).ConfigureAwait(false) is { } error)
            throw new NodeException(error with
            {
                Message = $"group {group} was recovered, but the cluster map could not be updated: {error.Message}",
                OutcomeUnknown = true,
            });
        return new TakeOverResponse();
    }

    public async Task<ListLostKeysResponse> ListLostKeys(ListLostKeysRequest request, RequestContext context)
    {
        var query = LostKeyMessages.ToQuery(request.GroupId, request.PageToken);
        var (page, map) = await node.LostKeys.ListAsync(query, CallTimeLimit.Deadline(context, time))
            .WaitAsync(context.CancellationToken).ConfigureAwait(false);
        return LostKeyMessages.ToResponse(page, map);
    }

    public async Task<AcceptLossResponse> AcceptLoss(AcceptLossRequest request, RequestContext context)
    {
        var query = LostKeyMessages.ToQuery(request.GroupId, request.PageToken);
        var unconfirmed = request.Force ? UnconfirmedLoss.Accept : UnconfirmedLoss.Refuse;
        var accepted = await node.LostKeys.AcceptAsync(query, unconfirmed, CallTimeLimit.Deadline(context, time))
            .WaitAsync(context.CancellationToken).ConfigureAwait(false);
        return LostKeyMessages.ToResponse(accepted);
    }

    public Task<ListHeldRangesResponse> ListHeldRanges(ListHeldRangesRequest request, RequestContext context)
    {
        var map = node.Map ?? throw new NodeException(node.View.NoMapError());
        var held = node.Status().Replicas.SelectMany(replica => replica.Owned?.All ?? [])
            .Where(range => !range.Descriptor.Keyspace.IsIndex);
        return Task.FromResult(
            new ListHeldRangesResponse { Ranges = { held.Select(range => Errors.ToProto(range.Descriptor, map)) } });
    }

    private async Task<string?> TakeOverAsync(GroupId group, QuorumRecovery recovery,
        IReadOnlyCollection<string> abandoned)
    {
        try
        {
            return await node.TakeOverAsync(group, recovery, abandoned).ConfigureAwait(false);
        }
        catch (NodeException e)
        {
            throw new NodeException(
                e.Error with { Message = $"recovery of group {group} was refused: {e.Error.Message}" });
        }
    }

    /// <summary>
    /// Records the recovery in the meta group, which is not otherwise aware of it if that group kept its quorum.
    /// </summary>
    private Task<NodeError?> MarkAsync(QuorumRecovery recovery, RequestContext context)
    {
        var done = new TaskCompletionSource<NodeError?>(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Writes.Propose(GroupId.Meta, Node.Consensus.ForcedReconfiguration.MarkOf(recovery),
            CallTimeLimit.Deadline(context, time),
            CallRetry.UntilAnswered, (_, _, error) => done.SetResult(error));
        return done.Task;
    }
}
