using System.Globalization;
using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Sends a repeatable call to one particular node. If the node's advertised address has never answered, the call also
/// goes to one of the client's endpoints, whose node forwards it. Thread-safe.
/// </summary>
internal sealed class NodeCalls(ConnectionTable connections, TopologySource topology)
{
    /// <summary>How long to wait for the direct call before the forwarded call is also sent.</summary>
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(300);

    /// <param name="address">The node's client address.</param>
    /// <param name="options">The deadline and cancellation token of the call.</param>
    /// <param name="send">Sends the call.</param>
    /// <exception cref="RpcException">The node refused the call, or is unreachable both directly and through an
    /// endpoint.</exception>
    public async Task<T> CallAsync<T>(string address, CallOptions options,
        Func<NodeConnection, CallOptions, AsyncUnaryCall<T>> send)
    {
        var target = connections.To(address);
        using var direct = send(target, options);
        if (DetourTo(target) is not var (node, endpoint)) return await direct.ResponseAsync.ConfigureAwait(false);
        Task directEnded = ObserveAsync(direct.ResponseAsync);
        if (!target.Reachability.IsFailing)
            await directEnded.WaitAsync(HeadStart, Ambient.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (IsReachable(target)) return await direct.ResponseAsync.ConfigureAwait(false);

        var headers = new Metadata { { CallHeaders.Node, node.ToString(CultureInfo.InvariantCulture) } };
        using var forwarded = send(endpoint, options.WithHeaders(headers));
        var forwardedEnded = ObserveAsync(forwarded.ResponseAsync);
        await Task.WhenAny(directEnded, forwardedEnded).ConfigureAwait(false);
        if (directEnded.IsCompleted && IsReachable(target)) return await direct.ResponseAsync.ConfigureAwait(false);
        try
        {
            return await forwarded.ResponseAsync.ConfigureAwait(false);
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
        {
            // Ignore the failure of the forwarded call. The result of the direct call is returned below, because its
            // error names the node's own address.
        }
        catch (RpcException e) when (MayConcernEndpoint(e))
        {
            await directEnded.ConfigureAwait(false);
            if (!IsReachable(target)) throw;
        }
        return await direct.ResponseAsync.ConfigureAwait(false);
    }

    /// <summary>
    /// Whether an error of a forwarded call may come from the endpoint that should forward it, and not from the target
    /// node. An endpoint that has forwarded a call returns the node header as a trailer, so an error without that
    /// trailer is the endpoint's own. Authentication and authorization errors are treated as the target's, because all
    /// nodes have the same users.
    /// </summary>
    private static bool MayConcernEndpoint(RpcException error) => error.Trailers.Get(CallHeaders.Node) is null
        && error.StatusCode is not (StatusCode.Unauthenticated or StatusCode.PermissionDenied);

    private static bool IsReachable(NodeConnection connection) =>
        connection.Reachability is { HasAnswered: true, IsOtherCluster: false };

    /// <summary>
    /// Waits for a call and ignores its error, so that the failure of an abandoned call is not reported as unobserved.
    /// </summary>
    private static async Task ObserveAsync(Task call) =>
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private (ulong Node, NodeConnection Endpoint)? DetourTo(NodeConnection target)
    {
        if (IsReachable(target) || topology.Endpoints.Contains(target.Address)) return null;
        var nodes = topology.Current.Nodes.Where(node => node.Value == target.Address).ToList();
        var endpoint = topology.Endpoints.Select(connections.To).Where(IsReachable)
            .MinBy(each => each.Reachability.IsFailing);
        return nodes is [var only] && endpoint is not null ? (only.Key, endpoint) : null;
    }
}
