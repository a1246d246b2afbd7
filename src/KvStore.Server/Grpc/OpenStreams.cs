using KvStore.Server.Http;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Builder;

namespace KvStore.Server.Grpc;

/// <summary>
/// Counts the open streams, and signals when the last one has closed, because a web server that is stopped before then
/// waits for the clients of open streams to disconnect. Thread-safe.
/// </summary>
internal sealed class OpenStreams() : PipelineStage(StageScope.Request)
{
    private readonly TaskCompletionSource _none = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _open;
    private volatile bool _ending;

    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => method.IsStream ? call => RunAsync(call, next) : next;

    /// <summary>Counts the calls of an endpoint that a library has mapped.</summary>
    public void Count(EndpointBuilder endpoint)
    {
        var handler = endpoint.RequestDelegate!;
        endpoint.RequestDelegate = http =>
        {
            Enter(HttpExchange.Of(http));
            return handler(http);
        };
    }

    /// <summary>
    /// Completes when no stream is open, or after <paramref name="max"/>. The streams must have been told to close.
    /// </summary>
    public async Task EndedAsync(TimeSpan max)
    {
        _ending = true;
        // Without the barrier, this thread and the last stream could each miss the other's write.
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _open) == 0) return;
        await Task.WhenAny(_none.Task, Ambient.Delay(max)).ConfigureAwait(false);
    }

    private async Task<TResponse?> RunAsync<TRequest, TResponse>(ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
    {
        ConnectionStreamLimiter.Admit(call.Context.Request);
        Enter(call.Context.Request);
        try
        {
            return await next(call).ConfigureAwait(false);
        }
        catch (InvalidOperationException e) when (call.Context.Request.IsClosed)
        {
            // The stream was closed while the handler was using it, which must not be logged as a failure.
            throw new OperationCanceledException("The call was cancelled, or its deadline has passed.", e);
        }
    }

    /// <summary>Counts a request until its response is complete.</summary>
    public void Enter(IncomingRequest request)
    {
        Interlocked.Increment(ref _open);
        // Count the stream as closed only when the response is complete, because its last bytes are still unwritten
        // when the handler returns.
        request.OnCompleted(static streams => ((OpenStreams)streams).Leave(), this);
    }

    private Task Leave()
    {
        if (Interlocked.Decrement(ref _open) == 0 && _ending) _none.TrySetResult();
        return Task.CompletedTask;
    }
}
