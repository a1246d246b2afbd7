using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Grpc;
using KvStore.Server.Routes;

namespace KvStore.Server.Etcd;

/// <summary>
/// Relays whole etcd calls to another node if this node has no replica of the keyspace. This is needed because replicas
/// move between nodes, while etcd clients have fixed endpoint lists. The wrapped handlers can therefore assume a local
/// replica.
/// </summary>
internal sealed class EtcdRelay(KvNode node, Router router, EtcdKeyspaces keyspaces, AccessGate gate,
    CancellationToken stopping)
{
    /// <summary>Relays the unary calls of a service.</summary>
    public ServerServiceDefinition Wrap(ServerServiceDefinition service)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new UnaryBinder(builder, this));
        return builder.Build();
    }

    /// <summary>Relays the streaming calls of a service to any replica. They must not need the leader.</summary>
    public ServerServiceDefinition WrapStreams(ServerServiceDefinition service)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new StreamBinder(builder, this));
        return builder.Build();
    }

    /// <summary>
    /// Serves the call locally if this node has a replica. Otherwise it relays the call directly to the leader, because
    /// a follower would not forward a relayed write a second time.
    /// </summary>
    public Task<TResponse> ServeAsync<TRequest, TResponse>(TRequest request, ServerCallContext context,
        CallEffect effect, Func<TRequest, ServerCallContext, Task<TResponse>> here,
        Func<GrpcChannel, TRequest, CallOptions, AsyncUnaryCall<TResponse>> there)
    {
        var keyspace = keyspaces.Of(context);
        return node.Hears(keyspace.Group)
            ? here(request, context) : RelayAsync(keyspace, request, context, effect, here, there);
    }

    private async Task<TResponse> RelayAsync<TRequest, TResponse>(EtcdKeyspace keyspace, TRequest request,
        ServerCallContext context, CallEffect effect, Func<TRequest, ServerCallContext, Task<TResponse>> here,
        Func<GrpcChannel, TRequest, CallOptions, AsyncUnaryCall<TResponse>> there)
    {
        await RefuseAnonymousAsync(context).ConfigureAwait(false);
        return await router.ServeAsync(context, new Routing(ReplicaRequirement.Leader, effect), () =>
            keyspaces.Of(context),
            static found => found.Group, _ => here(request, context),
            (channel, options) => there(channel, request, With(options, keyspace, context)).ResponseAsync)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Before a call is relayed, refuses an anonymous caller or an invalid token if this node requires authentication.
    /// The node that receives the relayed call cannot make this check, for two reasons. In a cluster without users,
    /// that node accepts all forwarded anonymous calls, because their sender may still allow plain text. And without
    /// TLS, that node cannot learn that the caller's token was invalid.
    /// </summary>
    private ValueTask RefuseAnonymousAsync(ServerCallContext context) =>
        Caller.Of(context) is { Kind: CallerKind.Anonymous or CallerKind.BadToken } caller
            ? gate.RequireUserAsync(caller, context.Method, MetaGroupLossPolicy.Unavailable, context.CancellationToken)
            : ValueTask.CompletedTask;

    /// <param name="there">Runs the call on a replica. Its cancellation token source cancels the call.</param>
    private async Task ServeStreamAsync(ServerCallContext context, Func<Task> here,
        Func<CallInvoker, CallOptions, CancellationTokenSource, Task> there)
    {
        var keyspace = keyspaces.Of(context);
        if (router.ChannelToReplica(keyspace.Group, context) is not { } channel)
        {
            await here().ConfigureAwait(false);
            return;
        }
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, stopping);
        try
        {
            await there(channel.CreateCallInvoker(),
                With(Router.Options(context), keyspace, context).WithCancellationToken(ended.Token), ended)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (stopping.IsCancellationRequested && e is RpcException or OperationCanceledException)
        {
            throw EtcdError.Stopped.ToException();
        }
        catch (RpcException e) when (EtcdErrors.NativeOf(e) is null
            && !context.CancellationToken.IsCancellationRequested)
        {
            // The connection to the replica has failed. The client's next stream is relayed to another replica.
            throw EtcdError.LeaderChanged.ToException();
        }
    }

    private static CallOptions With(CallOptions options, EtcdKeyspace keyspace, ServerCallContext context)
    {
        options.Headers!.Add(EtcdKeyspaces.RelayHeader, keyspace.Name);
        if (RequireLeaderCheck.IsRequested(context)) options.Headers.Add(RequireLeaderCheck.Header, "true");
        return options;
    }

    private sealed class UnaryBinder(ServerServiceDefinition.Builder builder, EtcdRelay relay)
        : PassThroughBinder(builder)
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            UnaryServerMethod<TRequest, TResponse>? handler)
        {
            var effect = method.Name is "Range" or "LeaseTimeToLive" or "LeaseLeases"
                ? CallEffect.Reads : CallEffect.Writes;
            Func<TRequest, ServerCallContext, Task<TResponse>> here = handler!.Invoke;
            Func<GrpcChannel, TRequest, CallOptions, AsyncUnaryCall<TResponse>> there =
                (channel, request, options) =>
                    channel.CreateCallInvoker().AsyncUnaryCall(method, null, options, request);
            Builder.AddMethod(method, (TRequest request, ServerCallContext context) =>
                relay.ServeAsync(request, context, effect, here, there));
        }
    }

    private sealed class StreamBinder(ServerServiceDefinition.Builder builder, EtcdRelay relay)
        : PassThroughBinder(builder)
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
            Builder.AddMethod(method,
                (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                    ServerCallContext context) => relay.ServeStreamAsync(context,
                    () => handler!(requests, responses, context), async (replica, options, ended) =>
                    {
                        using var call = replica.AsyncDuplexStreamingCall(method, null, options);
                        await StreamPump.RunAsync(call, requests, responses, ended).ConfigureAwait(false);
                    }));

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
            Builder.AddMethod(method,
                (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context) =>
                    relay.ServeStreamAsync(context, () => handler!(request, responses, context),
                    async (replica, options, ended) =>
                    {
                        using var call = replica.AsyncServerStreamingCall(method, null, options, request);
                        while (await call.ResponseStream.MoveNext(ended.Token).ConfigureAwait(false))
                            await responses.WriteAsync(call.ResponseStream.Current, context.CancellationToken)
                                .ConfigureAwait(false);
                    }));
    }
}
