using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using KvStore.Etcd.Json;
using KvStore.Node;
using KvStore.Node.Workers;
using KvStore.Server.Etcd;
using KvStore.Server.Http;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Server.EtcdGateway;

/// <summary>Turns the handlers of gRPC services into handlers of JSON requests.</summary>
internal sealed class GatewayMethods(GatewayAdmission admission) : IApiTransport
{
    private const string MetadataPrefix = "Grpc-Metadata-";

    /// <summary>The only metadata that the etcd API defines.</summary>
    private static readonly string[] KnownMetadata = ["authorization", "token", RequireLeaderCheck.Header];

    private readonly Dictionary<string, RequestDelegate> _handlers = [];

    /// <summary>Returns the handler of a path after <c>/v3/</c>, or null.</summary>
    public RequestDelegate? Find(string path) => _handlers.GetValueOrDefault(path);

    public void Add<TRequest, TResponse>(ApiMethod method, Method<TRequest, TResponse> wire,
        CallHandler<TRequest, TResponse> handler)
        where TRequest : class
        where TResponse : class
    {
        foreach (var path in method.Paths) _handlers.Add(path, HandleAsync);

        Task HandleAsync(HttpContext http) => method.IsStream
            ? StreamAsync<TResponse>(http, method, responses => ServeAsync(http, method, handler, responses))
            : RespondAsync(http, method, () => ServeAsync(http, method, handler, responses: null));
    }

    /// <summary>Returns null if the client has disconnected, which <see cref="JsonGateway"/> handles.</summary>
    private static Status? StatusOf(Exception failure, HttpContext http, ApiMethod method) => Errors.StatusOf(
        !RequestFailures.IsIoError(failure)
        && HttpExchange.Of(http).Confine(failure, method.FullName, method.MayWrite) is { } error
            ? new NodeException(error) : failure);

    private static async Task RespondAsync<TResponse>(HttpContext http, ApiMethod method, Func<Task<TResponse>> serve)
    {
        try
        {
            await FormatAsync().Unwrap().ConfigureAwait(false);
        }
        catch (Exception e) when (StatusOf(e, http, method) is { } status)
        {
            await JsonResponses.WriteErrorAsync(http, status).ConfigureAwait(false);
        }

        // It returns the sending without awaiting it, so that the response's objects do not wait for a slow client.
        async Task<Task> FormatAsync()
        {
            var response = (IMessage)(await serve().ConfigureAwait(false))!;
            return JsonResponses.WriteAsync(http, json => ProtobufToJson.Write(json, response));
        }
    }

    private async Task<TResponse?> ServeAsync<TRequest, TResponse>(HttpContext http, ApiMethod method,
        CallHandler<TRequest, TResponse> handler, IServerStreamWriter<TResponse>? responses)
        where TRequest : class
        where TResponse : class
    {
        var (headers, isDuplex) = (http.Request.Headers, method.Wire!.Type == MethodType.DuplexStreaming);
        foreach (var name in KnownMetadata)
            if (headers.TryGetValue(MetadataPrefix + name, out var prefixed)) headers[name] = prefixed;
        // Remove the rate and size limits for a streamed request body, so that a client can keep it open and idle, as
        // with gRPC.
        if (isDuplex && http.Request.ContentLength is null)
        {
            http.Features.GetRequiredFeature<IHttpMinRequestBodyDataRateFeature>().MinDataRate = null;
            http.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = null;
        }
        var context = new RequestContext(HttpExchange.Of(http), method);
        var bytesMax = await admission.AdmitAsync(context).ConfigureAwait(false);
        var requests = new JsonRequests<TRequest>(http, Descriptors.Inputs[method.FullName], bytesMax);
        try
        {
            var single = isDuplex ? null : await requests.ReadSingleAsync().ConfigureAwait(false);
            var call = new ApiCall<TRequest, TResponse>(context, single, isDuplex ? requests : null, responses);
            var response = await handler(call).ConfigureAwait(false);
            return context.Request.Refusal is { } refusal ? throw refusal : response;
        }
        finally
        {
            await requests.CloseAsync().ConfigureAwait(false);
        }
    }

    private static async Task StreamAsync<TResponse>(HttpContext http, ApiMethod method,
        Func<IServerStreamWriter<TResponse>, Task> run)
    {
        var responses = new Results<TResponse>(http);
        Status? error = null;
        try
        {
            await run(responses).ConfigureAwait(false);
        }
        catch (Exception e) when (StatusOf(e, http, method) is { } failed)
        {
            error = failed;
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
