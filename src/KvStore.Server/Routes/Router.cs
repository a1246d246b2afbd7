using System.Collections.Concurrent;
using System.Diagnostics;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Grpc;
using KvStore.Server.Tls;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Routes;

/// <summary>
/// Has a request answered here if this node may, else at the node that may. It is passed on once, never twice, so that
/// two nodes with stale beliefs cannot play ball. What certainly was not done because a leader is missing or moving is
/// tried again for as long as elections take; everything else is the caller's to see.
/// </summary>
/// <param name="node">This one.</param>
/// <param name="time">The clock of pauses.</param>
/// <param name="tls">How it reaches other nodes; null: in plain text.</param>
/// <param name="takesTls">Whether a node takes TLS.</param>
internal sealed class Router(KvNode node, ITimeSource time, NodeTls? tls, Func<NodeId, bool> takesTls) : IDisposable
{
    private const string Header = "kvstore-forwarded";
    /// <summary>As much as the SDK accepts: a watch event carries two values.</summary>
    private const int ResponseBytesMax = 256 << 20;
    private readonly ConcurrentDictionary<(NodeId Node, string Address, bool HasTls), GrpcChannel> _channels = [];
    private readonly FirstGuesses _guesses = new();
    private readonly ConcurrentDictionary<GroupId, int> _turns = [];
    private readonly string _clusterId = Convert.ToHexStringLower(node.ClusterId.Span);

    /// <summary>Asked of every call: looks at the one header instead of making metadata of all.</summary>
    public static bool IsForwarded(ServerCallContext context) => IsForwarded(context.GetHttpContext());

    public static bool IsForwarded(HttpContext http) => http.Request.Headers.ContainsKey(Header);

    /// <param name="context">The call.</param>
    /// <param name="routing">Whose answer will do, and what the call does.</param>
    /// <param name="find">What is asked for, by this node's newest map: looked up again for each attempt.</param>
    /// <param name="groupOf">The group that has to answer.</param>
    /// <param name="here">Answers at this node.</param>
    /// <param name="there">Asks another node.</param>
    public async Task<TResponse> ServeAsync<TTarget, TResponse>(ServerCallContext context, Routing routing,
        Func<TTarget> find, Func<TTarget, GroupId> groupOf,
        Func<TTarget, Task<TResponse>> here, Func<GrpcChannel, CallOptions, Task<TResponse>> there)
    {
        var search = new LeaderSearch(node, time, context, _guesses, routing.Forwarding);
        while (true)
        {
            if (routing.AtDeadline is { } text) DeadlineTrailer.Set(context, text);
            NodeError refusal;
            try
            {
                var target = find();
                var next = search.Next(groupOf(target), routing.Wanted);
                return next != node.Id && ChannelTo(next) is { } channel
                    ? await there(channel, Options(context)).ConfigureAwait(false)
                    : await here(target).ConfigureAwait(false);
            }
            catch (NodeException e)
            {
                refusal = e.Error;
            }
            catch (RpcException e)
            {
                await search.RefusedAsync(e, routing.Effect).ConfigureAwait(false);
                continue;
            }

            await search.RefusedAsync(refusal).ConfigureAwait(false);
        }
    }

    /// <summary>A stream of a group that has no replica here: one attempt, since a part may have been told.</summary>
    public async Task RelayAsync(GroupId group, Func<Task> here, Func<GrpcChannel, Task> there)
    {
        var guess = _guesses.Of(group);
        try
        {
            await (ChannelTo(node.NodeToAsk(group, NodeId.None, guess)) is { } channel ? there(channel) : here())
                .ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            _guesses.Failed(group, guess, error);
            throw;
        }
    }

    /// <summary>What a request that is passed on takes along.</summary>
    public static CallOptions Options(ServerCallContext context)
    {
        var headers = new Metadata { { Header, "1" } };
        if (Caller.Of(context) is { Address.Length: > 0 } caller) headers.Add(Callers.Header, Callers.TextOf(caller));
        if (Activity.Current is { IdFormat: ActivityIdFormat.W3C, Id: { } span } activity)
        {
            headers.Add("traceparent", span);
            if (activity.TraceStateString is { Length: > 0 } state) headers.Add("tracestate", state);
        }

        return new CallOptions(headers, context.Deadline == DateTime.MaxValue ? null : context.Deadline,
            context.CancellationToken);
    }

    public void Dispose()
    {
        foreach (var channel in _channels.Values) channel.Dispose();
    }

    /// <summary>Null when the node's address is not known.</summary>
    public GrpcChannel? ChannelTo(NodeId id) =>
        node.Map?.Find(id) is { } descriptor
            && ClientAddresses.Find(node, descriptor, authority: null) is { Length: > 0 } known
            ? _channels.GetOrAdd((id, known, tls is not null && takesTls(id)),
                static (way, router) => router.Open(way.Node, way.Address, way.HasTls), this)
            : null;

    /// <summary>
    /// The channel for a request that needs a replica of the group, to each of the replicas in turn. Null if this node
    /// answers: it has a replica, the request was forwarded already, or no replica is known.
    /// </summary>
    public GrpcChannel? ChannelToReplica(GroupId group, ServerCallContext context) =>
        node.Hears(group) || IsForwarded(context) || node.Map?.Find(group) is null ? null : ChannelTo(
            node.NodeToAsk(group, NodeId.None, _turns.AddOrUpdate(group, 0, static (_, n) => (n + 1) & int.MaxValue)));

    private GrpcChannel Open(NodeId id, string address, bool hasTls) =>
        NodeChannel.Open($"{(hasTls ? "https" : "http")}://{address}", ResponseBytesMax,
            hasTls ? tls!.ClientTo(id) : null, clusterId: () => _clusterId);
}

/// <summary>How a request finds who answers it.</summary>
/// <param name="Wanted">Whose answer will do.</param>
/// <param name="Effect">What a call whose answer got lost may have done.</param>
/// <param name="Forwarding">How often it may be passed on.</param>
/// <param name="AtDeadline">What the caller is told when its deadline passes before an attempt says otherwise.</param>
internal readonly record struct Routing(ReplicaWanted Wanted, CallEffect Effect,
    Forwarding Forwarding = Forwarding.Once, string? AtDeadline = null);
