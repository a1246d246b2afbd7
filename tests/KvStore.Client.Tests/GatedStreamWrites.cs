using Grpc.Core;
using Grpc.Core.Interceptors;

namespace KvStore.Client.Tests;

/// <summary>Delays every write to a duplex stream until <see cref="Gate"/> has completed.</summary>
internal sealed class GatedStreamWrites : Interceptor
{
    public Task Gate { get; set; } = Task.CompletedTask;

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(context);
        return new(new Writer<TRequest>(this, call.RequestStream), call.ResponseStream, call.ResponseHeadersAsync,
            call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private sealed class Writer<T>(GatedStreamWrites owner, IClientStreamWriter<T> inner) : IClientStreamWriter<T>
    {
        public WriteOptions? WriteOptions { get => inner.WriteOptions; set => inner.WriteOptions = value; }

        public Task CompleteAsync() => inner.CompleteAsync();

        public async Task WriteAsync(T message)
        {
            await owner.Gate;
            await inner.WriteAsync(message);
        }
    }
}
