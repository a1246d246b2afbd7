extern alias sdk;
using System.Text.Json;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Grpc;
using KvStore.Server.Http.Json;
using KvStore.Server.Memory;
using Microsoft.AspNetCore.Http;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Transport;
using sdk::KvStore.Client.Leases;

namespace KvStore.Server.Http;

/// <summary>One request to the HTTP API: its input, its access to the cluster as its caller, and its output.</summary>
internal sealed class HttpCall(HttpContext http, RequestTarget target, HttpBackend backend, int bodyBytesMax)
    : IDisposable
{
    private ReadOnlyMemory<byte> _body;
    private KvClient? _client;
    private CancellationTokenSource? _ended;
    // It is not disposed, because the check of the token may still run after the request has finished.
    private CancellationTokenSource? _tokenRevoked;
    private IDisposable? _tokenCheck;

    public HttpContext Http => http;

    public RequestTarget Target => target;

    /// <summary>Cancelled when the client disconnects, its token becomes invalid, or the server stops.</summary>
    public CancellationToken Ended => (_ended ??=
        CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, backend.Stopping, MonitorToken())).Token;

    /// <summary>Whether a change to the caller's user has invalidated the token and cancelled this request.</summary>
    public bool IsTokenRevoked => _tokenRevoked is { IsCancellationRequested: true };

    public async ValueTask<ReadOnlyMemory<byte>> ReadBodyAsync() =>
        _body = await RequestBody.ReadAsync(http, bodyBytesMax).ConfigureAwait(false);

    /// <summary>Reads a JSON object, whatever the content type is, because <c>curl -d</c> declares a form.</summary>
    public async Task<T> ReadJsonAsync<T>(Func<JsonInput, T> read) =>
        JsonInput.Parse(await ReadBodyAsync().ConfigureAwait(false), new(CallMemory.Of(http).Request), read);

    /// <summary>Calls a unary gRPC method, such as <c>/kvstore.v1.Kv/Get</c>.</summary>
    public Task<TResponse> CallAsync<TRequest, TResponse>(string method, TRequest request)
        where TRequest : class where TResponse : class =>
        ((UnaryServerMethod<TRequest, TResponse>)backend.Served[method])(request, new Context(http, method));

    /// <summary>
    /// Returns the id of the request's first write, or null if the request has no idempotency key. The body must have
    /// been read.
    /// </summary>
    public async ValueTask<WriteId?> BeginWriteAsync()
    {
        if (IdempotencyKey.Of(http, target, _body.Span, backend.Gate) is not { } key) return null;
        if (key.RegistrationIn(target.Keyspace) is { } registration)
            await CallAsync<OpenSessionRequest, OpenSessionResponse>("/kvstore.v1.Kv/OpenSession", registration)
                .ConfigureAwait(false);
        return key.FirstWrite;
    }

    /// <summary>Returns an invoker for streaming calls, and for the calls of the SDK.</summary>
    /// <param name="type">Whether the response to this request is a stream.</param>
    public CallInvoker Connect(MethodType type)
    {
        if (type != MethodType.Unary) ConnectionStreamLimiter.Admit(http);
        var token = CallerAuthenticator.BearerTokenOf(http.Request.Headers.Authorization.ToString());
        return backend.Nested.For(http, token);
    }

    /// <summary>Creates an SDK client for leases, which are served even while the node's memory is full.</summary>
    public KvLeases CreateLeaseClient() => CreateClient(null, MethodType.Unary, new KvClientOptions()).Leases;

    /// <summary>Creates an SDK client for the keyspace in the path, which is disposed with this request.</summary>
    /// <param name="firstWrite">The result of <see cref="BeginWriteAsync"/>.</param>
    /// <param name="type">Whether the request counts as a stream, because it may stay open for a long time.</param>
    /// <param name="lockScope">Whether the names of the client's locks include the keyspace.</param>
    public KvClient CreateClient(WriteId? firstWrite = null, MethodType type = MethodType.Unary,
        KvLockScope lockScope = KvLockScope.Cluster)
    {
        // The client would wait until the caller's rate limit admits it, instead of reporting the limit.
        if (http.Features.Get<Caller>() is { } caller && backend.Gate.RateLimiter?.Check(caller) is { } throttled)
            throw new NodeException(throttled);
        backend.WhenFull.Admit(new Context(http, target.Original), type);
        return CreateClient(firstWrite, type,
            new KvClientOptions { DefaultKeyspace = target.Keyspace, LockScope = lockScope });
    }

    /// <summary>Sends a JSON object with the members that the callback writes.</summary>
    public Task SendJsonAsync(Action<Utf8JsonWriter> members) =>
        SendAsync("application/json", JsonOutput.Serialize(members));

    public Task SendAsync(string contentType, ReadOnlyMemory<byte> body)
    {
        CallMemory.Of(http).Response.Transfer(body.Length);
        (http.Response.ContentType, http.Response.ContentLength) = (contentType, body.Length);
        return http.Response.Body.WriteAsync(body).AsTask();
    }

    public void SendNoContent() => http.Response.StatusCode = StatusCodes.Status204NoContent;

    public void Dispose()
    {
        _client?.Dispose();
        _tokenCheck?.Dispose();
        _ended?.Dispose();
    }

    /// <summary>
    /// Returns a cancellation token that is cancelled when the caller's bearer token becomes invalid. The SDK client
    /// retries that error, because it expects to sign in again, but only the HTTP client has the password.
    /// </summary>
    private CancellationToken MonitorToken()
    {
        if (http.Features.Get<Caller>() is not { Kind: CallerKind.Token } caller) return CancellationToken.None;
        var revoked = _tokenRevoked = new CancellationTokenSource();
        var access = new AccessRequest(target.Original, Scope.User);
        _tokenCheck = backend.Running.Register(() =>
        {
            if (backend.Gate.Check(caller, access) is { Code: NodeErrorCode.TokenExpired }) _ = revoked.CancelAsync();
        });
        return revoked.Token;
    }

    private KvClient CreateClient(WriteId? firstWrite, MethodType type, KvClientOptions options) => _client =
        InProcessChannel.CreateClient(new SdkInterceptor(Connect(type), firstWrite, backend).Invoker, options);

    private sealed class Context(HttpContext http, string method)
        : InProcessCall(http, method, DateTime.MaxValue, http.RequestAborted)
    {
        protected override Metadata RequestHeadersCore => Metadata.Empty;
    }
}
