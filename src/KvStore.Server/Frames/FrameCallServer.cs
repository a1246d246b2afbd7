using System.Net;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Forwarding;
using KvStore.Node.Peer;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Server.Forwarding;
using KvStore.Server.Grpc;
using KvStore.Server.Memory;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Frames;

/// <summary>
/// Serves the calls that other nodes forward in peer frames. It takes the place of the web server and the gRPC server,
/// so the calls pass the whole request pipeline. All services are bound to it before the first call.
/// </summary>
internal sealed class FrameCallServer(MemoryBudget budget, OpenStreams open, LargeResponses largeResponses,
    ITimeSource time, RequestFailures failures) : IApiTransport, IForwardingHost
{
    private readonly Dictionary<string, Func<IncomingCall, Task>> _methods = [];

    public void Defer(Action work) => ThreadPool.UnsafeQueueUserWorkItem(
        static deferred => deferred.Server.Run(deferred.work), (Server: this, work), preferLocal: false);

    public void Serve(IncomingCall call)
    {
        if (_methods.TryGetValue(call.Request.Method, out var serve)) _ = serve(call);
        else call.Reply(new ForwardedReply { Outcome = ForwardingOutcome.Refused });
    }

    public void Add<TRequest, TResponse>(ApiMethod method, Method<TRequest, TResponse> wire,
        CallHandler<TRequest, TResponse> handler)
        where TRequest : class
        where TResponse : class
    {
        if (method.InFrames) _methods.Add(method.FullName, call => ServeAsync(method, wire, handler, call));
    }

    /// <summary>The work may cancel a call, which runs the callbacks of its handler.</summary>
    private void Run(Action work)
    {
        try
        {
            work();
        }
        catch (Exception e) when (RequestFailures.IsConfined(e))
        {
            failures.Report("forwarding", NodeError.Unexpected(e, outcomeUnknown: true));
        }
    }

    private async Task ServeAsync<TRequest, TResponse>(ApiMethod method, Method<TRequest, TResponse> wire,
        CallHandler<TRequest, TResponse> handler, IncomingCall call)
        where TRequest : class
        where TResponse : class
    {
        var request = new FrameRequest(call) { Failures = failures };
        var memory = request.Memory = new CallMemory(budget, request);
        var context = new RequestContext(request, method,
            call.Deadline is { } deadline ? Ambient.UtcNow + (deadline - time.Now) : DateTime.MaxValue, call.Token);
        // A graceful shutdown waits for the reply, as the web server does for its own requests.
        open.Enter(request);
        try
        {
            var bytes = call.Request.Request;
            if (bytes.Length > GrpcRequestBody.UnexaminedBytesMax)
                new ParsingMemory(memory.Request).Add(ParsedSize.Of(method.FullName, new(bytes.Memory)));
            var response = await handler(new(context, wire.RequestMarshaller.Parse(bytes))).ConfigureAwait(false)
                ?? throw request.Refusal!;
            var size = ((IMessage)response).CalculateSize();
            if (size < Peer.FrameBytesLimit)
                call.Reply(new ForwardedReply { Response = wire.ResponseMarshaller.Serialize(response, size) });
            else await KeepAsync((IMessage)response, call).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            call.Reply(ReplyTo(call, ErrorMetadata.Of(e, context, ErrorMetadata.NodeBytesMax)));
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

    private ForwardedReply ReplyTo(IncomingCall call, RpcException? error)
    {
        if (error is { StatusCode: not StatusCode.Cancelled })
            return new ForwardedReply
            {
                Status = (uint)error.StatusCode, Detail = error.Status.Detail,
                Error = UnsafeByteOperations.UnsafeWrap(error.Trailers.GetValueBytes(Errors.Trailer) ?? []),
            };
        return new ForwardedReply
        {
            Outcome = call.Deadline <= time.Now ? ForwardingOutcome.Expired : ForwardingOutcome.Lost,
        };
    }

    /// <summary>
    /// It has the address and the certificate of the peer connection, so the rules for gRPC decide whether the peer may
    /// name another caller.
    /// </summary>
    private sealed class FrameRequest(IncomingCall call) : IncomingRequest
    {
        private Func<Task>? _onCompleted;

        public override CancellationToken Aborted { get; } = call.Token;

        public override IPAddress? RemoteAddress => call.Connection.Address;

        public override X509Certificate2? Certificate => call.Connection.Certificate;

        public override string? Header(string name)
        {
            var headers = call.Request.Headers;
            for (var i = 0; i + 1 < headers.Count; i += 2)
                if (headers[i] == name) return headers[i + 1];
            return null;
        }

        public override void Abort() => _ = call.CancelAsync();

        public override void OnCompleted(Func<object, Task> callback, object state)
        {
            var earlier = _onCompleted;
            _onCompleted = earlier is null ? () => callback(state) : () => Task.WhenAll(callback(state), earlier());
        }

        public Task CompleteAsync() => _onCompleted?.Invoke() ?? Task.CompletedTask;
    }
}
