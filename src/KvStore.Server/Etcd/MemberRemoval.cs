using System.Diagnostics;
using Grpc.Core;
using KvStore.Etcd;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Grpc;
using KvStore.Server.Membership;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Etcd;

/// <summary>
/// Answers Cluster.MemberRemove by draining and removing the node. Operators erase a member as soon as the call has
/// succeeded, so it succeeds only when the cluster no longer depends on the node.
/// </summary>
internal sealed class MemberRemoval(KvNode node, LocalServices native)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    /// <summary>Leaves time for the error to reach the client before its deadline.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromMilliseconds(500);

    private readonly UnaryServerMethod<Native.RemoveNodeRequest, Native.RemoveNodeResponse> _remove =
        native.Unary<Native.RemoveNodeRequest, Native.RemoveNodeResponse>("kvstore.v1.Members", "RemoveNode");

    public async Task RemoveAsync(NodeId id, ServerCallContext context)
    {
        if (node.Map?.Find(id) is null) throw EtcdError.MemberNotFound.ToException();
        await _remove(new() { NodeId = id.Value, Drain = true }, context).ConfigureAwait(false);
        var timeLimit = CallTimeLimit.Left(context) - AnswerTime;
        for (var waited = Stopwatch.StartNew(); node.Map is not { } map || !HasLeft(map, id);)
        {
            if (waited.Elapsed >= timeLimit)
                throw new RpcException(new Status(StatusCode.Unavailable,
                    $"etcdserver: the removal of node {id} has begun, but the cluster still needs the node. Keep it "
                    + $"running until it has left the member list; 'kvctl node list' shows the progress"));
            await Task.Delay(PollInterval, context.CancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns whether the node has left the cluster. A node never receives a cluster map that excludes it, so the
    /// local node counts as removed once it has no data groups and the removal of its meta group replica is planned.
    /// </summary>
    private bool HasLeft(ClusterMap map, NodeId id) => map.Find(id) is null
        || (id == node.Id && MembersService.GroupsOn(map, id).Count == 0
            && map.Find(GroupId.Meta)!.Wanted is { Count: > 0 } wanted && wanted.All(replica => replica.Node != id));
}
