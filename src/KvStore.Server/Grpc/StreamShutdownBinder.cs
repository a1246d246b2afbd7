using System.IO.Pipelines;
using Grpc.Core;

namespace KvStore.Server.Grpc;

/// <summary>
/// Closes streams when the server stops. A stream stays open as long as its caller wants, and the web server would
/// otherwise wait for it.
/// </summary>
internal sealed class StreamShutdownBinder(ServerServiceDefinition.Builder builder, CancellationToken stopping)
    : PassThroughBinder(builder)
{
    public static ServerServiceDefinition Wrap(ServerServiceDefinition service, CancellationToken stopping)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new StreamShutdownBinder(builder, stopping));
        return builder.Build();
    }

    /// <summary>
    /// A server-streaming handler waits for events rather than requests, so the call ends without waiting for the
    /// handler.
    /// </summary>
    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            (TRequest request, IServerStreamWriter<TResponse> responses,
                ServerCallContext context) => Explain(handler!(request, responses, context).WaitAsync(stopping)));

    /// <summary>
    /// A duplex handler waits for the next request, so its read is cancelled and it is allowed to finish. An abandoned
    /// handler could write concurrently with the trailers, which resets the stream.
    /// </summary>
    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            async (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                ServerCallContext context) =>
        {
            using var ending =
                stopping.UnsafeRegister(static reader => ((PipeReader)reader!).CancelPendingRead(),
                    context.GetHttpContext().Request.BodyReader);
            await Explain(handler!(requests, responses, context)).ConfigureAwait(false);
        });

    /// <summary>The status of a stream that was closed because the server stops.</summary>
    public static Status Stopped { get; } = new(StatusCode.Unavailable, "the node is stopping");

    private async Task Explain(Task handled)
    {
        try
        {
            await handled.ConfigureAwait(false);
        }
        catch (Exception e) when (stopping.IsCancellationRequested
            && (e is OperationCanceledException or RpcException { StatusCode: StatusCode.Internal }))
        {
            throw new RpcException(Stopped);
        }
        // The reader may report a disconnect just before the call is marked as cancelled. The exception would then be
        // logged as an error.
        catch (IOException gone)
        {
            throw new RpcException(new Status(StatusCode.Cancelled, gone.Message));
        }
    }
}
