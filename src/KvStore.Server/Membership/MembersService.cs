using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using ClusterMap = KvStore.StateMachine.Placement.ClusterMap;
using NodeState = KvStore.StateMachine.Placement.NodeState;

namespace KvStore.Server.Membership;

/// <summary>
/// Implements kvstore.v1.Members. The leader of the meta group proposes the changes to the cluster map.
/// </summary>
internal sealed class MembersService(KvNode node, ITimeSource time)
{
    private readonly ReplacementRequests _replacements = new(time);

    public async Task<AddNodeResponse> AddNode(AddNodeRequest request, RequestContext context)
    {
        if (ReleaseProblem(request) is { } problem)
            throw new NodeException(NodeErrorCode.FailedPrecondition, problem);
        if (request.Region.Length > 0 && !RegionNames.IsValid(request.Region))
            throw NodeException.Invalid($"region: expected {RegionNames.Allowed}");
        var added = new NodeRecord
        {
            ClientAddress = request.ClientAddress, PeerAddress = request.PeerAddress, Zone = request.Zone,
            Incarnation = request.Incarnation, NodeId = request.NodeId, Expected = request.Incarnation.IsEmpty,
            Region = request.Region,
        };
        CommandResult result;
        try
        {
            result = await ChangeAsync(new ChangeClusterMap { AddNode = added }, context).ConfigureAwait(false);
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.NotFound)
        {
            // NotFound means that the node has a lost node's id and must wait for ReplaceNode.
            _replacements.Note(added);
            throw;
        }

        var admitted = NodeRecord.Parser.ParseFrom(result.Response);
        return new AddNodeResponse
        {
            NodeId = admitted.NodeId, ClusterId = UnsafeByteOperations.UnsafeWrap(node.ClusterId),
            LostReplicaId = admitted.LostReplicaId,
        };
    }

    public async Task<ReplaceNodeResponse> ReplaceNode(ReplaceNodeRequest request, RequestContext context)
    {
        var id = new NodeId(request.NodeId);
        if (node.Map?.Find(id) is not { } lost)
            throw new NodeException(NodeErrorCode.NotFound, $"there is no node {id}");
        if (request.RequestId != 0 && lost.ReplaceRequest == request.RequestId) return new ReplaceNodeResponse();
        var wasReplaced = lost is { LostReplica.Value: > 0, IsGivenUp: false };
        if (!wasReplaced) await RequireDownAsync(id, context).ConfigureAwait(false);
        if (await _replacements.FindAsync(id, lost.Incarnation, context.CancellationToken).ConfigureAwait(false)
            is not { } newcomer)
        {
            // No new process is waiting to replace the node. If the node has already been replaced, treat this call
            // as a retry of that replacement and report success.
            return wasReplaced ? new ReplaceNodeResponse() : throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"no replacement for node {id} is waiting to join; start one with an empty data directory, "
                + "then repeat the command");
        }

        if (wasReplaced) await RequireDownAsync(id, context).ConfigureAwait(false);
        var change = new ReplaceNode
        {
            NodeId = request.NodeId, Incarnation = newcomer.Incarnation, ClientAddress = newcomer.ClientAddress,
            PeerAddress = newcomer.PeerAddress, RequestId = request.RequestId,
        };
        await ChangeAsync(new ChangeClusterMap { ReplaceNode = change }, context).ConfigureAwait(false);
        return new ReplaceNodeResponse();
    }

    /// <exception cref="NodeException">The node is alive, or this node cannot tell.</exception>
    private async Task RequireDownAsync(NodeId id, RequestContext context)
    {
        if (await node.Membership.CheckReplaceableAsync(id).WaitAsync(context.CancellationToken)
            .ConfigureAwait(false) is { } error)
            throw new NodeException(error);
    }

    /// <summary>
    /// Returns why the joining node's release is incompatible, or null. Nodes of different major versions cannot
    /// communicate.
    /// </summary>
    private string? ReleaseProblem(AddNodeRequest request)
    {
        if (node.Map is { } map && request.ClusterVersion > 0 && request.ClusterVersion < map.ClusterVersion)
            return $"the cluster has version {map.ClusterVersion}, but the node's release supports only version "
                + $"{request.ClusterVersion}; upgrade the node";
        var here = typeof(MembersService).Assembly.GetName().Version!;
        return Version.TryParse(request.Release, out var there) && there.Major != here.Major
            ? $"the cluster runs release {here.ToString(3)}, but the node runs {request.Release}; nodes of two major "
                + "versions cannot be in one cluster" : null;
    }

    public async Task<DrainNodeResponse> DrainNode(DrainNodeRequest request, RequestContext context)
    {
        await SetStateAsync(new NodeId(request.NodeId), NodeState.Draining, context).ConfigureAwait(false);
        return new DrainNodeResponse();
    }

    public async Task<UndrainNodeResponse> UndrainNode(UndrainNodeRequest request, RequestContext context)
    {
        await SetStateAsync(new NodeId(request.NodeId), NodeState.Active, context).ConfigureAwait(false);
        return new UndrainNodeResponse();
    }

    public async Task<SetLeaderEvictionResponse> SetLeaderEviction(SetLeaderEvictionRequest request,
        RequestContext context)
    {
        var change = new SetLeaderEviction { NodeId = request.NodeId, Evicted = request.Evicted };
        await ChangeNodeAsync(new NodeId(request.NodeId), new ChangeClusterMap { SetLeaderEviction = change }, context)
            .ConfigureAwait(false);
        return new SetLeaderEvictionResponse();
    }

    public async Task<RemoveNodeResponse> RemoveNode(RemoveNodeRequest request, RequestContext context)
    {
        var id = new NodeId(request.NodeId);
        if (node.Map?.WasRemoved(id) == true) return new RemoveNodeResponse();
        if (!request.Drain && node.Map is { } map && GroupsOn(map, id) is { Count: > 0 } held)
        {
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"node {id} holds replicas of {held.Count} groups ({string.Join(", ", held)}): "
                + "drain it first");
        }
        await SetStateAsync(id, NodeState.Leaving, context).ConfigureAwait(false);
        return new RemoveNodeResponse();
    }

    public async Task<ReseedReplicaResponse> ReseedReplica(ReseedReplicaRequest request, RequestContext context)
    {
        var (group, on) = (new GroupId(request.GroupId), new NodeId(request.NodeId));
        if (node.Map?.Find(group) is { } changing && changing.Wanted.FirstOrDefault(wanted => wanted.Node == on
            && !changing.Replicas.Any(held => held.Id == wanted.Id && held.Kind == wanted.Kind)) is { } coming)
            return new ReseedReplicaResponse { ReplicaId = coming.Id.Value };
        // If a replica is being replaced, the node has two. Choose the older one.
        var replica = node.Map?.Find(group)?.Replicas.Where(each => each.Node == on).MinBy(each => each.Id)
            ?? throw new NodeException(NodeErrorCode.NotFound, $"node {on} has no replica of group {group}");
        var reseed = new ReseedReplica { GroupId = group.Value, ReplicaId = replica.Id.Value };
        var result = await ChangeAsync(new ChangeClusterMap { ReseedReplica = reseed }, context).ConfigureAwait(false);
        return new ReseedReplicaResponse { ReplicaId = result.Id };
    }

    public async Task<RaiseClusterVersionResponse> RaiseClusterVersion(RaiseClusterVersionRequest request,
        RequestContext context)
    {
        var version = request.ClusterVersion == 0 ? ClusterVersions.Newest : request.ClusterVersion;
        await ChangeAsync(new ChangeClusterMap { RaiseClusterVersion = version }, context).ConfigureAwait(false);
        return new RaiseClusterVersionResponse { ClusterVersion = Math.Max(version, node.Map?.ClusterVersion ?? 0) };
    }

    /// <summary>
    /// Lists the data groups on a node. Every node keeps its replica of the meta group until it is removed, because
    /// that replica delivers the cluster map.
    /// </summary>
    private static List<GroupId> GroupsOn(ClusterMap map, NodeId id) =>
        [.. map.Groups.Where(group => group.Id != GroupId.Meta
            && group.Replicas.Concat(group.Wanted).Any(replica => replica.Node == id)).Select(group => group.Id)];

    private Task SetStateAsync(NodeId id, NodeState state, RequestContext context) =>
        ChangeNodeAsync(id, new() { SetNodeState = new() { NodeId = id.Value, State = (uint)state } }, context);

    private async Task ChangeNodeAsync(NodeId id, ChangeClusterMap change, RequestContext context)
    {
        try
        {
            await ChangeAsync(change, context).ConfigureAwait(false);
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.FailedPrecondition
            && node.Map is { } map && map.Find(id) is null)
        {
            throw new NodeException(e.Error with { Code = NodeErrorCode.NotFound });
        }
    }

    /// <exception cref="NodeException">The change failed. The error says if its outcome is unknown.</exception>
    private async Task<CommandResult> ChangeAsync(ChangeClusterMap change, RequestContext context)
    {
        var completion = new TaskCompletionSource<CommandResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Writes.ChangeMap(change, CallTimeLimit.Deadline(context, time), (result, error) =>
        {
            if ((error ?? CommandResponses.ErrorOf(result)) is { } refusal)
                completion.SetException(new NodeException(refusal));
            else completion.SetResult(result);
        });
        return await completion.Task.WaitAsync(context.CancellationToken).ConfigureAwait(false);
    }
}
