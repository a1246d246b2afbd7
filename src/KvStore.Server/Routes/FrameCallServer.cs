using Google.Protobuf;
using Grpc.Core;
using KvStore.Node.Forwarding;
using KvStore.Node.Peer;
using KvStore.Node.Time;
using KvStore.Server.Grpc;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Routes;

/// <summary>
/// Serves the calls that other nodes forward in peer frames. It takes the place of the web server and the gRPC server,
/// so the calls pass the whole request pipeline. All services are bound to it before the first call.
/// </summary>
internal sealed class FrameCallServer(MemoryBudget budget, OpenStreams open, LargeResponses largeResponses,
    ITimeSource time, ILogger logger) : ServiceBinderBase, IForwardingHost
{
    private readonly Dictionary<string, Func<IncomingCall, Task>> _methods = [];

    public void Defer(Action work) =>
        ThreadPool.UnsafeQueueUserWorkItem(static deferred => deferred(), work, preferLocal: false);

    public void Serve(IncomingCall call)
    {
        if (_methods.TryGetValue(call.Request.Method, out var serve)) _ = serve(call);
        else call.Reply(new ForwardedReply { Outcome = ForwardingOutcome.Refused });
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler)
    {
        if (FrameCalls.Carries(method)) _methods.Add(method.FullName, call => ServeAsync(method, handler!, call));
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler)
    {
        // Streams never travel in frames.
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler)
    {
        // Streams never travel in frames.
    }

    private async Task ServeAsync<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse> handler, IncomingCall call)
        where TRequest : class
        where TResponse : class
    {
        var request = new FrameRequest(call,
            call.Deadline is { } deadline ? DateTime.UtcNow + (deadline - time.Now) : DateTime.MaxValue);
        var memory = new CallMemory(budget, request.Http);
        request.Http.Features.Set(memory);
        // A graceful shutdown waits for the reply, as the web server does for its own requests.
        open.Enter(request.Http);
        try
        {
            var bytes = call.Request.Request;
            if (bytes.Length > GrpcRequestBody.UnexaminedBytesMax)
                new ParsingMemory(memory.Request).Add(ParsedSize.Of(method.FullName, new(bytes.Memory)));
            var response = await handler(method.RequestMarshaller.Parse(bytes), request.Context).ConfigureAwait(false);
            var size = ((IMessage)response).CalculateSize();
            if (size < FrameCalls.MessageBytesLimit)
                call.Reply(new ForwardedReply { Response = method.ResponseMarshaller.Serialize(response, size) });
            else await KeepAsync((IMessage)response, call).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            call.Reply(ReplyTo(call, e));
        }
        finally
        {
            memory.Complete();
            await request.CompleteAsync().ConfigureAwait(false);
        }
    }

    private async Task KeepAsync(IMessage response, IncomingCall call)
    {
        await largeResponses.KeepAsync(response, ticket => call.Reply(new ForwardedReply { Ticket = ticket }),
            call.Token).ConfigureAwait(false);
        call.EndFetch();
    }

    private ForwardedReply ReplyTo(IncomingCall call, Exception failure)
    {
        if (failure is RpcException { StatusCode: not StatusCode.Cancelled } error)
            return new ForwardedReply
            {
                Status = (uint)error.StatusCode, Detail = error.Status.Detail ?? "",
                Error = UnsafeByteOperations.UnsafeWrap(error.Trailers.GetValueBytes(Errors.Trailer) ?? []),
            };
        if (failure is RpcException or OperationCanceledException)
            return new ForwardedReply
            {
                Outcome = call.Deadline <= time.Now ? ForwardingOutcome.Expired : ForwardingOutcome.Lost,
            };
        ServerLogMessages.ForwardedCallFailed(logger, call.Request.Method, failure);
        return new ForwardedReply
        {
            Status = (uint)StatusCode.Unknown, Detail = "the node that served the call has failed; see its log",
        };
    }
}
