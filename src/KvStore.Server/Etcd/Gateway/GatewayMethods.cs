using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using KvStore.Etcd.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Server.Etcd.Gateway;

/// <summary>Turns the handlers of gRPC services into handlers of JSON requests.</summary>
internal sealed class GatewayMethods : ServiceBinderBase
{
    private readonly Dictionary<string, RequestDelegate> _handlers = [];
    private readonly GatewayAdmission _admission;

    public GatewayMethods(ServerServiceDefinition services, GatewayAdmission admission)
    {
        _admission = admission;
        services.BindService(this);
    }

    public RequestDelegate this[string method] => _handlers[method];

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) => _handlers[method.FullName] = async http =>
    {
        try
        {
            var call = new GatewayCall(method.FullName, http);
            var request = await ReadSingleAsync(method, call).ConfigureAwait(false);
            var response = (IMessage)await handler!(request, call).ConfigureAwait(false);
            await JsonResponses.WriteAsync(http, json => ProtobufToJson.Write(json, response)).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            await JsonResponses.WriteErrorAsync(http, e.Status).ConfigureAwait(false);
        }
    };

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        _handlers[method.FullName] = http => StreamAsync<TResponse>(http, async responses =>
        {
            var call = new GatewayCall(method.FullName, http);
            var request = await ReadSingleAsync(method, call).ConfigureAwait(false);
            await handler!(request, responses, call).ConfigureAwait(false);
        });

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) => _handlers[method.FullName] = http =>
    {
        // Remove the rate and size limits for a streamed request body, so that a client can keep it open and idle, as
        // with gRPC.
        if (http.Request.ContentLength is null)
        {
            http.Features.GetRequiredFeature<IHttpMinRequestBodyDataRateFeature>().MinDataRate = null;
            http.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = null;
        }

        return StreamAsync<TResponse>(http, async responses =>
        {
            var call = new GatewayCall(method.FullName, http);
            var requests = RequestsOf(method, http, await _admission.AdmitAsync(method, call).ConfigureAwait(false));
            try
            {
                await handler!(requests, responses, call).ConfigureAwait(false);
            }
            finally
            {
                await requests.CloseAsync().ConfigureAwait(false);
            }
        });
    };

    private async Task<TRequest> ReadSingleAsync<TRequest, TResponse>(Method<TRequest, TResponse> method,
        GatewayCall call)
        where TRequest : class
    {
        var bytesMax = await _admission.AdmitAsync(method, call).ConfigureAwait(false);
        return await RequestsOf(method, call.GetHttpContext(), bytesMax).ReadSingleAsync().ConfigureAwait(false);
    }

    private static async Task StreamAsync<TResponse>(HttpContext http, Func<IServerStreamWriter<TResponse>, Task> run)
    {
        var responses = new Results<TResponse>(http);
        Status? error = null;
        try
        {
            await run(responses).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            error = e.Status;
        }
        finally
        {
            await responses.CloseAsync().ConfigureAwait(false);
        }
        if (error is { } status) await JsonResponses.WriteStreamErrorAsync(http, status).ConfigureAwait(false);
    }

    /// <summary>
    /// The descriptors are built on the first request, so a node that serves no JSON avoids the cost.
    /// </summary>
    private static JsonRequests<TRequest> RequestsOf<TRequest, TResponse>(Method<TRequest, TResponse> method,
        HttpContext http, int bytesMax)
        where TRequest : class => new(http, Descriptors.Inputs[method.FullName], bytesMax);

    internal static class Descriptors
    {
        private static readonly ServiceDescriptor[] Services =
        [
            KvStore.Etcd.V3.KV.Descriptor, KvStore.Etcd.V3.Watch.Descriptor, KvStore.Etcd.V3.Lease.Descriptor,
            KvStore.Etcd.V3.Cluster.Descriptor, KvStore.Etcd.V3.Maintenance.Descriptor, KvStore.Etcd.V3.Auth.Descriptor,
            KvStore.Etcd.V3.Locking.Lock.Descriptor, KvStore.Etcd.V3.Locking.Election.Descriptor,
        ];

        public static readonly Dictionary<string, MessageDescriptor> Inputs =
            Services.SelectMany(service => service.Methods)
                .ToDictionary(method => $"/{method.Service.FullName}/{method.Name}", method => method.InputType);
    }

    /// <summary>
    /// The response stream of a gateway call. It blocks writes after it is closed, because a failed handler may still
    /// try to write while the connection already carries the next request's response.
    /// </summary>
    private sealed class Results<T>(HttpContext http) : IServerStreamWriter<T>
    {
        private readonly SemaphoreSlim _gate = new(1);
        private bool _isClosed;

        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            await _gate.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                if (_isClosed) throw new OperationCanceledException("The stream is closed.");
                await JsonResponses.WriteResultAsync(http, (IMessage)message!, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                _gate.Release();
            }
        }

        /// <summary>Completes when no write is in progress and no further one can start.</summary>
        public async Task CloseAsync()
        {
            await _gate.WaitAsync().ConfigureAwait(false);
            _isClosed = true;
            _gate.Release();
        }
    }
}
