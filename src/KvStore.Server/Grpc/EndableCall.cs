using Grpc.Core;
using KvStore.Node;

namespace KvStore.Server.Grpc;

/// <summary>
/// A call that the node can cancel for its handler, and still tell the caller why: aborting it would say nothing.
/// </summary>
internal sealed class EndableCall : ServerCallContext, IDisposable
{
    /// <summary>Where GetHttpContext looks in a context that is not the stock server's own.</summary>
    public const string HttpContextKey = "__HttpContext";

    private readonly ServerCallContext _call;
    // Not disposed: End may come after the call.
    private readonly CancellationTokenSource _ended = new();
    private readonly CancellationTokenRegistration _link;
    private volatile NodeError? _endedBy;

    public EndableCall(ServerCallContext call)
    {
        _call = call;
        _link = call.CancellationToken.Register(_ended.Cancel);
        UserState[HttpContextKey] = call.GetHttpContext();
    }

    public NodeError? EndedBy => _endedBy;

    public void End(NodeError why)
    {
        _endedBy ??= why;
        // The handler goes on elsewhere, not on the thread that ends calls.
        _ = _ended.CancelAsync();
    }

    public void Dispose()
    {
        _link.Dispose();
        // For what the handler has left behind.
        _ended.Cancel();
    }

    protected override CancellationToken CancellationTokenCore => _ended.Token;
    protected override string MethodCore => _call.Method;
    protected override string HostCore => _call.Host;
    protected override string PeerCore => _call.Peer;
    protected override DateTime DeadlineCore => _call.Deadline;
    protected override Metadata RequestHeadersCore => _call.RequestHeaders;
    protected override Metadata ResponseTrailersCore => _call.ResponseTrailers;
    protected override AuthContext AuthContextCore => _call.AuthContext;
    protected override Status StatusCore { get => _call.Status; set => _call.Status = value; }
    protected override WriteOptions? WriteOptionsCore { get => _call.WriteOptions; set => _call.WriteOptions = value; }

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) =>
        _call.WriteResponseHeadersAsync(responseHeaders);

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        _call.CreatePropagationToken(options);
}
