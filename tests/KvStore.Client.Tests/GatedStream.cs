using Grpc.Core;
using Grpc.Core.Interceptors;

namespace KvStore.Client.Tests;

/// <summary>
/// Delays the requests of a duplex stream until <c>WriteGate</c> completes, and the responses until <c>ResponseGate</c>
/// completes.
/// </summary>
internal sealed class GatedStream : Interceptor
{
    public Task WriteGate { get; set; } = Task.CompletedTask;

    public Task ResponseGate { get; set; } = Task.CompletedTask;

    /// <summary>Released once for each request, before the request waits for <c>WriteGate</c>.</summary>
    public SemaphoreSlim Requests { get; } = new(0);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(context);
        return new(new Writer<TRequest>(this, call.RequestStream), new Reader<TResponse>(this, call.ResponseStream),
            call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private sealed class Reader<T>(GatedStream owner, IAsyncStreamReader<T> inner) : IAsyncStreamReader<T>
    {
        public T Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            var hasNext = await inner.MoveNext(cancellationToken);
            await owner.ResponseGate;
            return hasNext;
        }
    }

    private sealed class Writer<T>(GatedStream owner, IClientStreamWriter<T> inner) : IClientStreamWriter<T>
    {
        public WriteOptions? WriteOptions { get => inner.WriteOptions; set => inner.WriteOptions = value; }

        public Task CompleteAsync() => inner.CompleteAsync();

        public async Task WriteAsync(T message)
        {
            var gate = owner.WriteGate;
            owner.Requests.Release();
            await gate;
            await inner.WriteAsync(message);
        }
    }
}
