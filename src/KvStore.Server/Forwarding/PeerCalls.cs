using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Raft;
using KvStore.Server.Requests;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Supervises the calls that this node forwards to another one. A frozen process keeps its connections open, so a call
/// is abandoned once the peer is known to be of no use. That, and every failure of the connection, is reported as
/// UNAVAILABLE without error details.
/// </summary>
/// <param name="isLost">Returns whether the peer is unresponsive, or has been replaced as the leader.</param>
internal sealed class PeerCalls(NodeId peer, Func<bool> isLost, TimeProvider timers) : Interceptor
{
    /// <summary>
    /// A call is abandoned after two checks in a row, so that a leader which has just handed over can still respond.
    /// </summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);

    private static readonly Task<Metadata> NoHeaders = Task.FromResult(Metadata.Empty);

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(request, context);
        return new(AwaitAsync(), NoHeaders, call.GetStatus, call.GetTrailers, call.Dispose);

        async Task<TResponse> AwaitAsync()
        {
            using var attempt = new Attempt(peer, isLost, timers, call, context.Options.CancellationToken);
            return await attempt.AwaitAsync(call.ResponseAsync, CancellationToken.None).ConfigureAwait(false);
        }
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncServerStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(request, context);
        var attempt = new Attempt(peer, isLost, timers, call, context.Options.CancellationToken);
        return new(new Responses<TResponse>(call.ResponseStream, attempt), NoHeaders, call.GetStatus, call.GetTrailers,
            attempt.Dispose);
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(context);
        var attempt = new Attempt(peer, isLost, timers, call, context.Options.CancellationToken);
        return new(call.RequestStream, new Responses<TResponse>(call.ResponseStream, attempt), NoHeaders,
            call.GetStatus, call.GetTrailers, attempt.Dispose);
    }

    private sealed class Attempt : IDisposable
    {
        private readonly NodeId _peer;
        private readonly IDisposable _call;
        private readonly CancellationToken _cancelled;
        private readonly ITimer _timer;
        private bool _seemedLost;
        private volatile bool _isAbandoned;

        public Attempt(NodeId peer, Func<bool> isLost, TimeProvider timers, IDisposable call,
            CancellationToken cancelled)
        {
            (_peer, _call, _cancelled) = (peer, call, cancelled);
            _timer = timers.CreateTimer(_ => Check(isLost()), null, CheckInterval, CheckInterval);
        }

        public async Task<T> AwaitAsync<T>(Task<T> response, CancellationToken cancellationToken)
        {
            try
            {
                return await response.ConfigureAwait(false);
            }
            catch (Exception e) when (!_cancelled.IsCancellationRequested && !cancellationToken.IsCancellationRequested
                && DescribeLoss(e) is { } cause)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, $"node {_peer} {cause}", e));
            }
        }

        public void Dispose()
        {
            _timer.Dispose();
            _call.Dispose();
        }

        private void Check(bool seemsLost)
        {
            if (seemsLost && _seemedLost)
            {
                Ambient.Sometimes("a node abandons a forwarded call");
                _isAbandoned = true;
                _call.Dispose();
            }
            _seemedLost = seemsLost;
        }

        /// <summary>Returns null if the exception is a response of the peer, or already has the right status.</summary>
        private string? DescribeLoss(Exception failure) => failure switch
        {
            _ when Errors.Of(failure) is not null => null,
            _ when _isAbandoned => "has stopped responding",
            RpcException { StatusCode: StatusCode.Cancelled } => "has cancelled the call",
            RpcException { StatusCode: StatusCode.Internal or StatusCode.Unknown, Status.DebugException: { } cause } =>
                $"has lost its connection to this node: {cause.Message}",
            _ => null,
        };
    }

    private sealed class Responses<T>(IAsyncStreamReader<T> stream, Attempt attempt) : IAsyncStreamReader<T>
    {
        public T Current => stream.Current;

        public Task<bool> MoveNext(CancellationToken cancellationToken) =>
            attempt.AwaitAsync(stream.MoveNext(cancellationToken), cancellationToken);
    }
}
