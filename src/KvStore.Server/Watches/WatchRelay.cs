using System.Globalization;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Requests;
using KvStore.Server.Routes;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Watches;

/// <summary>
/// Relays a whole watch stream to a replica, for a client that can reach only a node whose own replica is missing or
/// lags. The replica checks the caller's permissions, and flow control reaches it through the relay.
/// </summary>
internal static class WatchRelay
{
    /// <summary>Whether the client has asked this node to find a replica for the stream.</summary>
    public static bool IsRequested(ServerCallContext context) =>
        context.RequestHeaders.GetValue(CallHeaders.WatchGroup) is not null;

    /// <summary>Returns the channel to relay to, or null if this node serves the stream.</summary>
    public static CallInvoker? TargetOf(ServerCallContext context, Router router)
    {
        if (context.RequestHeaders.GetValue(CallHeaders.WatchGroup) is not { } text) return null;
        return ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var group)
            ? router.ChannelToReplica(new GroupId(group), context)
            : throw Errors.ToRpc(
                new NodeError(NodeErrorCode.InvalidArgument, $"{CallHeaders.WatchGroup}: expected a group id"));
    }

    public static async Task RunAsync(CallInvoker target, IAsyncStreamReader<WatchRequest> requests,
        IServerStreamWriter<WatchResponse> responses, ServerCallContext context, CancellationTokenSource ended)
    {
        using var call =
            new V1.Watch.WatchClient(target).Watch(Router.Options(context).WithCancellationToken(ended.Token));
        await StreamPump.RunAsync(call, requests, responses, ended, RequireServing).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns an error if the replica can no longer serve watches. A stream that may be relayed is closed with it,
    /// even if the replica is on this node, so that the client's next stream is relayed to another replica.
    /// </summary>
    public static RpcException? FailureOf(WatchResponse response) =>
        response.Updates.Select(update => update.Ended?.Error)
            .FirstOrDefault(error => error?.Code is ErrorCode.Unavailable or ErrorCode.NotLeader) is { } ended
            ? Errors.ToRpc(new NodeError(NodeErrorCode.Unavailable, ended.Message)) : null;

    private static void RequireServing(WatchResponse response)
    {
        if (FailureOf(response) is { } failure) throw failure;
    }
}
