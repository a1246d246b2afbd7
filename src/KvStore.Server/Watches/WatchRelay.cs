using System.Globalization;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Watches;

/// <summary>
/// Relays a whole watch stream to a replica, for a client that can reach only a node whose own replica is missing or
/// lags. The replica checks the caller's permissions, and flow control reaches it through the relay.
/// </summary>
internal static class WatchRelay
{
    /// <summary>Whether the client has asked this node to find a replica for the stream.</summary>
    public static bool IsRequested(RequestContext context) =>
        context.Request.CallHeader(CallHeaders.WatchGroup) is not null;

    /// <summary>Returns the channel to relay to, or null if this node serves the stream.</summary>
    public static Peer? TargetOf(RequestContext context, Router router)
    {
        if (context.Request.CallHeader(CallHeaders.WatchGroup) is not { } text) return null;
        return ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var group)
            ? router.ReplicaOf(new GroupId(group), context)
            : throw NodeException.Invalid($"{CallHeaders.WatchGroup}: expected a group id");
    }

    public static async Task RunAsync(Peer target, IAsyncStreamReader<WatchRequest> requests,
        IServerStreamWriter<WatchResponse> responses, RequestContext context, CancellationTokenSource ended)
    {
        using var call = new V1.Watch.WatchClient(target.Connect())
            .Watch(ForwardedHeaders.OptionsOf(context).WithCancellationToken(ended.Token));
        await StreamPump.RunAsync(call, requests, responses, ended, RequireServing).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns an error if the replica can no longer serve watches. A stream that may be relayed is closed with it,
    /// even if the replica is on this node, so that the client's next stream is relayed to another replica.
    /// </summary>
    public static NodeException? FailureOf(WatchResponse response) =>
        response.Updates.Select(update => update.Ended?.Error)
            .FirstOrDefault(error => error?.Code is ErrorCode.Unavailable or ErrorCode.NotLeader) is { } ended
            ? new NodeException(NodeErrorCode.Unavailable, ended.Message) : null;

    private static void RequireServing(WatchResponse response)
    {
        if (FailureOf(response) is { } failure) throw failure;
    }
}
