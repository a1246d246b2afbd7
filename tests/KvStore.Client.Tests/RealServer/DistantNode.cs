using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.RealServer;

/// <summary>
/// Makes a real node appear distant to a client's latency probes, and counts the client's calls to that node.
/// </summary>
internal sealed class DistantNode : Interceptor
{
    private static readonly AsyncLocal<TimeSpan> Travelled = new();
    private int _gets, _probes, _watchStreams, _watchResponses;

    public TimeSpan RoundTrip { get; set; }

    public bool IsLagging { get; set; }

    /// <summary>The responses to probes are held back until this task is complete.</summary>
    public Task ProbesWaitFor { get; set; } = Task.CompletedTask;

    /// <summary>The requests of watch streams are held back until this task is complete.</summary>
    public Task WatchesWaitFor { get; set; } = Task.CompletedTask;

    /// <summary>The responses of watch streams are counted, and then held back until this task is complete.</summary>
    public Task EventsWaitFor { get; set; } = Task.CompletedTask;

    public int WatchResponses => Volatile.Read(ref _watchResponses);

    public int Gets => Volatile.Read(ref _gets);

    public int Probes => Volatile.Read(ref _probes);

    public int WatchStreams => Volatile.Read(ref _watchStreams);

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(request, context);
        if (request is GetRequest) Interlocked.Increment(ref _gets);
        if (request is not ProbeRequest) return call;
        Interlocked.Increment(ref _probes);
        Travelled.Value += RoundTrip;
        return new(ChangeAsync(), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);

        async Task<TResponse> ChangeAsync()
        {
            var response = await call.ResponseAsync;
            await ProbesWaitFor;
            if (IsLagging) (response as ProbeResponse)!.CurrentGroups.Clear();
            return response;
        }
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(context);
        if (typeof(TRequest) != typeof(WatchRequest)) return call;
        Interlocked.Increment(ref _watchStreams);
        var stream = new WatchStream<TRequest, TResponse>(this, call);
        return new(stream, stream, call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private sealed class WatchStream<TRequest, TResponse>(DistantNode node,
        AsyncDuplexStreamingCall<TRequest, TResponse> call)
        : IClientStreamWriter<TRequest>, IAsyncStreamReader<TResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public TResponse Current => call.ResponseStream.Current;

        public Task CompleteAsync() => call.RequestStream.CompleteAsync();

        public async Task WriteAsync(TRequest message)
        {
            await node.WatchesWaitFor;
            await call.RequestStream.WriteAsync(message);
        }

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            var hasNext = await call.ResponseStream.MoveNext(cancellationToken);
            Interlocked.Increment(ref node._watchResponses);
            await node.EventsWaitFor;
            return hasNext;
        }
    }

    /// <summary>
    /// The client's clock. It jumps ahead by the simulated round-trip time, but only for the code that sent a probe.
    /// </summary>
    internal sealed class TravelClock : TimeProvider
    {
        private long _stoppedAt = long.MaxValue;

        /// <summary>Stops the time, so that a watch never gives up on a node. Timers still fire.</summary>
        public void Stop() => Volatile.Write(ref _stoppedAt, System.GetTimestamp());

        public override long GetTimestamp() => Math.Min(System.GetTimestamp(), Volatile.Read(ref _stoppedAt))
            + (long)(Travelled.Value.TotalSeconds * TimestampFrequency);
    }
}
