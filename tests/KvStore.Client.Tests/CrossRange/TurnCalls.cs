using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>Observes a client's calls of Kv.TakeTurn, and can disturb their responses.</summary>
internal sealed class TurnCalls : Interceptor
{
    private readonly TaskCompletionSource _first = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the client first waits for a response.</summary>
    public Task First => _first.Task;

    /// <summary>Runs before each response is read.</summary>
    public Func<CancellationToken, Task> Failure { get; init; } = _ => Task.CompletedTask;

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncServerStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(request, context);
        return request is not TakeTurnRequest ? call : new(new Reader<TResponse>(this, call.ResponseStream),
            call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private sealed class Reader<T>(TurnCalls calls, IAsyncStreamReader<T> inner) : IAsyncStreamReader<T>
    {
        public T Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            calls._first.TrySetResult();
            await calls.Failure(cancellationToken);
            return await inner.MoveNext(cancellationToken);
        }
    }
}
