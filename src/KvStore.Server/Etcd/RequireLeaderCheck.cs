using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>
/// Implements etcd's require-leader option (the gRPC metadata <c>hasleader</c>), with which a call fails if the node
/// knows no leader. A node without a replica of the keyspace forwards that metadata with the call instead.
/// </summary>
/// <param name="waitMax">How long a unary call waits for a leader, so that it survives a leader transfer.</param>
/// <param name="leaderlessMax">How long a stream may be without a leader, so that it survives an election.</param>
internal sealed class RequireLeaderCheck(KvNode node, EtcdKeyspaces keyspaces, TimeSpan waitMax, TimeSpan leaderlessMax)
    : PipelineStage(StageScope.Request)
{
    public const string Header = "hasleader";
    private const int ChecksPerLimit = 5;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly NodeError NoLeader = new(NodeErrorCode.Unavailable,
        "this node knows no leader of the keyspace's group, and the call requires one; try another node");

    public static bool IsRequested(RequestContext context) => context.Request.Header(Header) == "true";

    /// <summary>Whether the call requires a leader, and this node's replica knows none.</summary>
    public bool IsMissing(RequestContext context) => IsRequested(context) && HasNone(keyspaces.Of(context).Group);

    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => method.Api != ApiKind.Etcd ? next
        : call => !IsRequested(call.Context) ? next(call)
            : method.IsStream ? RunAsync(call, next) : WaitAsync(call, next);

    /// <exception cref="NodeException">No leader has appeared in time.</exception>
    private async Task<TResponse?> WaitAsync<TRequest, TResponse>(ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
    {
        for (var waited = TimeSpan.Zero; IsMissing(call.Context); waited += PollInterval)
        {
            if (waited >= waitMax) throw new NodeException(NoLeader);
            await Ambient.Delay(PollInterval, call.Context.CancellationToken).ConfigureAwait(false);
        }
        return await next(call).ConfigureAwait(false);
    }

    /// <summary>Runs a stream's handler, and ends it if the group has had no leader for too long.</summary>
    private async Task<TResponse?> RunAsync<TRequest, TResponse>(ApiCall<TRequest, TResponse> stream,
        CallHandler<TRequest, TResponse> next)
    {
        var context = stream.Context;
        var (group, misses, interval) = (keyspaces.Of(context).Group, 0, leaderlessMax / ChecksPerLimit);
        using var call = new CancellableCall(context);
        using var checks = Ambient.Time.CreateTimer(_ =>
        {
            misses = HasNone(group) ? misses + 1 : 0;
            if (misses > ChecksPerLimit) call.End(NoLeader);
        }, null, interval, interval);
        try
        {
            return await next(stream with { Context = call }).ConfigureAwait(false);
        }
        catch (Exception e) when (call.EndedBy is { } error && Errors.EndsCall(e))
        {
            throw new NodeException(error);
        }
    }

    private bool HasNone(GroupId group) => node.RunsReplica(group) && node.LeaderOf(group) == NodeId.None;
}
