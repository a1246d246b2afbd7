using Grpc.Core;
using KvStore.Node.Forwarding;
using KvStore.Server.Grpc;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Server.Routes;

/// <summary>
/// Presents a call from a peer frame as the HTTP request that the peer would otherwise have sent. It has the address
/// and the certificate of the peer connection, so the same rules decide whether the peer may name another caller.
/// </summary>
internal sealed class FrameRequest : HttpResponseFeature, IHttpRequestLifetimeFeature
{
    private readonly IncomingCall _call;
    private Func<Task>? _onCompleted;

    public FrameRequest(IncomingCall call, DateTime deadline)
    {
        (_call, RequestAborted) = (call, call.Token);
        Http.Features.Set<IHttpResponseFeature>(this);
        Http.Features.Set<IHttpRequestLifetimeFeature>(this);
        Http.Features.Set(call.Connection);
        Http.Connection.RemoteIpAddress = call.Connection.Address;
        if (call.Connection.Certificate is { } certificate) Http.Connection.ClientCertificate = certificate;
        var (given, headers) = (call.Request.Headers, Http.Request.Headers);
        for (var i = 0; i + 1 < given.Count; i += 2) headers[given[i]] = given[i + 1];
        Context = new Call(Http, call, deadline);
    }

    public HttpContext Http { get; } = new DefaultHttpContext();

    public ServerCallContext Context { get; }

    public CancellationToken RequestAborted { get; set; }

    /// <summary>The handler must not resume on this thread, which holds the lock of the memory budget.</summary>
    public void Abort() => _ = _call.CancelAsync();

    public override void OnCompleted(Func<object, Task> callback, object state)
    {
        var earlier = _onCompleted;
        _onCompleted = earlier is null ? () => callback(state) : () => Task.WhenAll(callback(state), earlier());
    }

    public Task CompleteAsync() => _onCompleted?.Invoke() ?? Task.CompletedTask;

    private sealed class Call(HttpContext http, IncomingCall call, DateTime deadline)
        : InProcessCall(http, call.Request.Method, deadline, call.Token)
    {
        /// <summary>The handlers of these calls read their headers from the HTTP request.</summary>
        protected override Metadata RequestHeadersCore => Metadata.Empty;
    }
}
