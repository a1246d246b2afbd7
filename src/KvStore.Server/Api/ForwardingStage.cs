using System.Globalization;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.Server.Etcd;
using KvStore.Server.Forwarding;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Api;

/// <summary>Sends a call to the node that its method's <see cref="ServedBy"/> names.</summary>
internal sealed class ForwardingStage(KvNode node, Router router, EtcdRelay etcd) : PipelineStage(StageScope.Call)
{
    private static readonly NodeError NoMap =
        new(NodeErrorCode.Unavailable, "this node has not received the cluster map yet; retry shortly");

    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => method.ServedBy switch
    {
        ServedBy.NamedNode => call => NamedNodeOf(call.Context)?.SendAsync(method, call, []) ?? next(call),
        ServedBy.MetaLeader or ServedBy.MembershipLeader => call => ToMetaLeaderAsync(method, call, next),
        ServedBy.LockHome => call => ToLockHomeAsync(method, call, next),
        ServedBy.EtcdReplica => call => etcd.ServeAsync(method, call, next),
        _ => next,
    };

    /// <summary>Returns null if this node serves the call. A forwarded call does not carry the header.</summary>
    private Peer? NamedNodeOf(RequestContext context)
    {
        if (context.Request.CallHeader(CallHeaders.Node) is not { } text) return null;
        if (!ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
            throw new NodeException(new(NodeErrorCode.InvalidArgument, $"{CallHeaders.Node}: expected a node id"));
        // The trailer tells the client that an error comes from the named node.
        context.Request.AddTrailer(CallHeaders.Node, id.ToString(CultureInfo.InvariantCulture));
        return id == node.Id.Value ? null : router.PeerOf(new NodeId(id)) ?? throw new NodeException(
            new NodeError(NodeErrorCode.Unavailable, $"this node knows no client address of node {id}"));
    }

    private Task<TResponse?> ToMetaLeaderAsync<TRequest, TResponse>(ApiMethod method,
        ApiCall<TRequest, TResponse> call, CallHandler<TRequest, TResponse> next)
        where TRequest : class
        where TResponse : class
    {
        return router.ServeAsync<GroupId, TRequest, TResponse>(call.Context, call.Request!,
            new() { Method = method }, static () => GroupId.Meta, static group => group, _ => ServeHereAsync()!)!;

        async Task<TResponse?> ServeHereAsync()
        {
            // A node that has just restarted, or gained or lost the leadership, would deny members that exist.
            if (method.ServedBy == ServedBy.MembershipLeader && node.Map is not null)
                await node.Maps.ReadBrieflyAsync().ConfigureAwait(false);
            return await next(call).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Any replica can serve the calls on a lock. A node without one forwards them, and so does a node whose replica
    /// has fallen behind.
    /// </summary>
    private Task<TResponse?> ToLockHomeAsync<TRequest, TResponse>(ApiMethod method, ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
        where TRequest : class
        where TResponse : class
    {
        var name = method.LockOf!(call.Request!);
        var home = node.Locks.HomeOf(name);
        if (method.IsStream)
            return call.Context.IsForwarded || home is not { } group || node.Follows(group)
                ? next(call) : router.RelayAsync(group, method, call, next);
        var wanted = home is { } known && node.RunsReplica(known) && !node.Follows(known)
            ? ReplicaRequirement.Leader : ReplicaRequirement.Any;
        return router.ServeAsync<GroupId, TRequest, TResponse>(call.Context, call.Request!,
            new(wanted) { Method = method }, () => node.Locks.HomeOf(name) ?? throw new NodeException(NoMap),
            static found => found, _ => next(call)!)!;
    }
}
