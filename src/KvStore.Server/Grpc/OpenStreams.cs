using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Grpc;

/// <summary>
/// The outermost layer of every streaming call. It signals when the last stream has closed, because a web server that
/// is stopped before then waits for the clients of open streams to disconnect. Thread-safe.
/// </summary>
internal sealed class OpenStreams
{
    private readonly TaskCompletionSource _none = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _open;
    private volatile bool _ending;

    public ServerServiceDefinition Count(ServerServiceDefinition service)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new StreamCountingBinder(builder, this));
        return builder.Build();
    }

    /// <summary>Counts the calls of an endpoint that a library has mapped.</summary>
    public void Count(EndpointBuilder endpoint)
    {
        var handler = endpoint.RequestDelegate!;
        endpoint.RequestDelegate = http =>
        {
            Enter(http);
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
        await Task.WhenAny(_none.Task, Task.Delay(max)).ConfigureAwait(false);
    }

    private async Task RunAsync(ServerCallContext context, Func<Task> handler)
    {
        var http = context.GetHttpContext();
        ConnectionStreamLimiter.Admit(http);
        Enter(http);
        try
        {
            await handler().ConfigureAwait(false);
        }
        catch (InvalidOperationException e) when (http.RequestAborted.IsCancellationRequested
            || context.Status.StatusCode == StatusCode.DeadlineExceeded)
        {
            // The stream was closed while the handler was using it, which must not be logged as a failure.
            throw new OperationCanceledException("The call was cancelled, or its deadline has passed.", e);
        }
    }

    private void Enter(HttpContext http)
    {
        Interlocked.Increment(ref _open);
        // Count the stream as closed only when the response is complete, because its last bytes are still unwritten
        // when the handler returns.
        http.Response.OnCompleted(static streams => ((OpenStreams)streams).Leave(), this);
    }

    private Task Leave()
    {
        if (Interlocked.Decrement(ref _open) == 0 && _ending) _none.TrySetResult();
        return Task.CompletedTask;
    }

    private sealed class StreamCountingBinder(ServerServiceDefinition.Builder builder, OpenStreams streams)
        : PassThroughBinder(builder)
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
            Builder.AddMethod(method,
                (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context) =>
                    streams.RunAsync(context, () => handler!(request, responses, context)));

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
            Builder.AddMethod(method,
                (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                    ServerCallContext context) =>
                    streams.RunAsync(context, () => handler!(requests, responses, context)));
    }
}
