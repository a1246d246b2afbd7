using Grpc.Core;
using KvStore.Node;

namespace KvStore.Server.Grpc;

/// <summary>
/// A call whose handler the node can cancel. Unlike aborting the request, this lets the node report the reason.
/// </summary>
internal sealed class CancellableCall : InProcessCall, IDisposable
{
    private readonly ServerCallContext _call;
    // It is not disposed, because End may be called after the call has finished.
    private readonly CancellationTokenSource _ended;
    private readonly CancellationTokenRegistration _link;
    private volatile NodeError? _endedBy;

    public CancellableCall(ServerCallContext call)
        : this(call, new CancellationTokenSource())
    {
    }

    private CancellableCall(ServerCallContext call, CancellationTokenSource ended)
        : base(call.GetHttpContext(), call.Method, call.Deadline, ended.Token)
    {
        (_call, _ended) = (call, ended);
        _link = call.CancellationToken.Register(ended.Cancel);
    }

    public NodeError? EndedBy => _endedBy;

    public void End(NodeError why)
    {
        _endedBy ??= why;
        // The handler must not resume on the thread that cancels calls.
        _ = _ended.CancelAsync();
    }

    public void Dispose()
    {
        _link.Dispose();
        // This stops any work that the handler has left running.
        _ended.Cancel();
    }

    protected override Metadata RequestHeadersCore => _call.RequestHeaders;
    protected override Metadata ResponseTrailersCore => _call.ResponseTrailers;
    protected override Status StatusCore { get => _call.Status; set => _call.Status = value; }
    protected override WriteOptions? WriteOptionsCore { get => _call.WriteOptions; set => _call.WriteOptions = value; }

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) =>
        _call.WriteResponseHeadersAsync(responseHeaders);
}
