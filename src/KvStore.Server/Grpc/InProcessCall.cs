using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Grpc;

/// <summary>
/// The context in which the node itself invokes a gRPC handler for an HTTP request. Unless a subclass overrides that,
/// the headers, the trailers and the status that the handler sets are not sent to anybody.
/// </summary>
internal abstract class InProcessCall : ServerCallContext
{
    /// <summary>
    /// The key under which GetHttpContext finds the HTTP context of a call that the gRPC server did not create.
    /// </summary>
    private const string HttpContextKey = "__HttpContext";

    private readonly HttpContext _http;

    protected InProcessCall(HttpContext http, string method, DateTime deadline, CancellationToken cancellationToken)
    {
        (_http, MethodCore, DeadlineCore, CancellationTokenCore) = (http, method, deadline, cancellationToken);
        UserState[HttpContextKey] = http;
    }

    protected sealed override string MethodCore { get; }
    protected sealed override DateTime DeadlineCore { get; }
    protected sealed override CancellationToken CancellationTokenCore { get; }
    protected sealed override string HostCore => _http.Request.Headers.Host.ToString();
    protected sealed override string PeerCore => _http.Connection.RemoteIpAddress?.ToString() ?? "";
    /// <summary>Handlers take the caller's identity from the HTTP request instead.</summary>
    protected sealed override AuthContext AuthContextCore => new(null, []);
    protected override Metadata ResponseTrailersCore => field ??= [];
    protected override Status StatusCore { get; set; }
    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

    protected sealed override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException("Calls within the process do not propagate their context.");
}
