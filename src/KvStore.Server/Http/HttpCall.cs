extern alias sdk;

using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Http.Json;
using KvStore.Server.Memory;
using KvStore.Server.Overload;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Sessions;
using sdk::KvStore.Client.Leases;

namespace KvStore.Server.Http;

/// <summary>One request to the HTTP API: its input, its access to the cluster as its caller, and its output.</summary>
internal sealed class HttpCall(RouteExchange exchange, RequestContext context, RequestTarget target,
    HttpBackend backend, int bodyBytesMax) : IDisposable
{
    private ReadOnlyMemory<byte> _body;
    private KvClient? _client;
    private CancellationTokenSource? _ended;
    private IDisposable? _tokenCheck;
    private NodeError? _tokenRefusal;

    public RouteExchange Exchange => exchange;

    /// <summary>The web server's context. A route that can be an item of a batch must not use it.</summary>
    public HttpContext Http => ((HttpExchange)exchange).Http;

    public RequestTarget Target => target;

    /// <summary>Serves the items of a batch.</summary>
    public HttpApi? Api { get; init; }

    /// <summary>Set when a step of the request may have taken effect, so that no later error denies it.</summary>
    public bool HasEffect { get; set; }

    public RangeResolver Ranges => backend.Ranges;

    public Endpoints.SharedListings Listings => backend.Clients.Listings;

    public CallMemory Memory => context.Memory;

    /// <summary>
    /// Cancelled when the client disconnects, its token becomes invalid, the time limit passes, or the server stops.
    /// </summary>
    public CancellationToken Ended => (_ended ??= CreateEnd()).Token;

    /// <summary>The error if an invalid token or the time limit has cancelled this request, or else null.</summary>
    public NodeError? CancelledBy => _tokenRefusal ?? DeadlineStage.ExpiryOfRoute(context, Ambient.Time);

    public async ValueTask<ReadOnlyMemory<byte>> ReadBodyAsync() =>
        _body = await exchange.ReadBodyAsync(bodyBytesMax).ConfigureAwait(false);

    /// <summary>Reads a JSON object, whatever the content type is, because <c>curl -d</c> declares a form.</summary>
    public async Task<T> ReadJsonAsync<T>(Func<JsonInput, T> read) =>
        JsonInput.Parse(await ReadBodyAsync().ConfigureAwait(false), new(Memory.Request), read);

    /// <inheritdoc cref="AdmissionController.EnterAsync"/>
    public ValueTask<AdmissionDecision> AdmitAsync(CallCost cost) => backend.Admission.EnterAsync(context, cost);

    /// <summary>Calls the native method that has these messages.</summary>
    public Task<TResponse> CallAsync<TRequest, TResponse>(TRequest request)
        where TRequest : class where TResponse : class =>
        backend.Nested.CallAsync<TRequest, TResponse>(request, context);

    /// <summary>
    /// Returns the id of the request's first write, or null if the request has no idempotency key. The body must have
    /// been read.
    /// </summary>
    public async ValueTask<WriteId?> BeginWriteAsync()
    {
        if (IdempotencyKey.Of(exchange, target, _body.Span, backend.Gate) is not { } key) return null;
        if (key.RegistrationIn(target.Keyspace) is { } registration)
            await CallAsync<OpenSessionRequest, OpenSessionResponse>(registration).ConfigureAwait(false);
        return key.FirstWrite;
    }

    /// <inheritdoc cref="LeaderHint.Add"/>
    public void NameLeaderOf(ByteString key) => LeaderHint.Add(context, backend, target.Keyspace, key.Span);

    /// <summary>Returns an invoker for generated gRPC clients.</summary>
    public CallInvoker Connect() => backend.Nested.For(context.Request);

    /// <summary>Returns the SDK's lease API, for a route without a keyspace.</summary>
    public KvLeases CreateLeaseClient() =>
        (_client = backend.Clients.Create(Connect(), WriteIdSource.None, "default", KvLockScope.Cluster)).Leases;

    /// <summary>Creates a view of the node's SDK client for the keyspace in the path, and for this request.</summary>
    /// <param name="firstWrite">The result of <see cref="BeginWriteAsync"/>.</param>
    public KvClient CreateClient(WriteId? firstWrite = null) => _client = firstWrite is null
        ? backend.Clients.Create(Connect(), WriteIdSource.None, target.Keyspace, KvLockScope.Cluster)
        : backend.Clients.Create(new WriteIdSequence(Connect(), firstWrite).Invoker, WriteIdSource.Invoker,
            target.Keyspace, KvLockScope.Cluster);

    /// <summary>
    /// Creates the view that takes a job. It opens a session, because the write that starts the job must be repeated
    /// after a failover. An attempt would otherwise be counted although no worker has received the job. The view's
    /// calls continue after the worker disconnects, because the dispatcher needs their results to release the job.
    /// </summary>
    /// <param name="lockScope">Whether the names of the client's locks include the keyspace.</param>
    public KvClient CreateWorkerClient(KvLockScope lockScope) => _client = backend.Clients.Create(
        backend.Nested.Outliving(context.Request), WriteIdSource.Sessions, target.Keyspace, lockScope);

    /// <summary>Sends a JSON object with the members that the callback writes.</summary>
    public Task SendJsonAsync(Action<Utf8JsonWriter> members) =>
        SendAsync("application/json", JsonOutput.Serialize(members));

    public Task SendAsync(string contentType, ReadOnlyMemory<byte> body)
    {
        Memory.Response.Transfer(body.Length);
        exchange.ResponseHeaders.ContentType = contentType;
        return exchange.SendAsync(body);
    }

    public void SendNoContent() => exchange.Status = StatusCodes.Status204NoContent;

    public void Dispose()
    {
        _client?.Dispose();
        _tokenCheck?.Dispose();
        _ended?.Dispose();
    }

    private CancellationTokenSource CreateEnd()
    {
        var end =
            CancellationTokenSource.CreateLinkedTokenSource(exchange.Aborted, backend.Stopping, MonitorToken());
        if (DeadlineStage.LeftOfRoute(context, Ambient.Time) is { } left)
            end.ExpireAfter(left > TimeSpan.Zero ? left : TimeSpan.Zero);
        return end;
    }

    /// <summary>
    /// Returns a cancellation token that is cancelled when the caller's bearer token becomes invalid. The SDK client
    /// retries that error, because it expects to sign in again, but only the HTTP client can get a new token.
    /// </summary>
    private CancellationToken MonitorToken()
    {
        if (context.Caller is not { Kind: CallerKind.Token or CallerKind.External } caller)
            return CancellationToken.None;
        // It is not disposed, because the check of the token may still run after the request has finished.
        var revoked = new CancellationTokenSource();
        var access = new AccessRequest(target.Original, Scope.User);
        _tokenCheck = backend.Running.Register(caller, () =>
        {
            if (backend.Gate.Check(caller, access) is { Code: NodeErrorCode.TokenExpired } refusal) End(refusal);
        }, End);
        return revoked.Token;

        void End(NodeError error)
        {
            _tokenRefusal = error;
            _ = revoked.CancelAsync();
        }
    }
}
