using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Node;
using KvStore.Node.Forwarding;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.Server.Memory;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Sends calls to another node: small point requests in peer frames, and all others by gRPC. It reports failures as
/// <see cref="PeerCalls"/> does. <c>FrameCallServer</c> is the other side of the frames.
/// </summary>
/// <param name="isLost">Returns whether the peer is unresponsive, or has been replaced as the leader.</param>
/// <param name="requestBytesMax">The size limit of the gRPC messages that nodes receive.</param>
internal sealed class Peer(NodeId id, ChannelBase channel, Forwarder forwarder, Func<bool> isLost, TimeProvider timers,
    ForwardedCallCounts counts, int requestBytesMax)
{
    /// <summary>
    /// A message in a frame is smaller than this. It therefore needs no reservation, and a Raft message waits for
    /// at most <see cref="CallsToPeer.CallsMax"/> such replies.
    /// </summary>
    public const int FrameBytesLimit = Reservation.BytesMin;

    /// <summary>Returns the invoker for one gRPC call.</summary>
    public CallInvoker Connect(ForwardingWay way = ForwardingWay.Grpc)
    {
        counts.Add(way);
        return channel.CreateCallInvoker().Intercept(new PeerCalls(id, isLost, timers));
    }

    /// <summary>Forwards a call of the method that has these messages.</summary>
    public Task<TResponse> SendAsync<TRequest, TResponse>(TRequest request, RequestContext context)
        where TRequest : class
        where TResponse : class =>
        SendAsync<TRequest, TResponse>(MethodTable.Of<TRequest, TResponse>(), new(context, request), [])!;

    /// <summary>Forwards a unary or server-streaming call.</summary>
    /// <param name="headers">Further headers, as alternating names and values.</param>
    public Task<TResponse?> SendAsync<TRequest, TResponse>(ApiMethod method, ApiCall<TRequest, TResponse> call,
        string[] headers)
        where TRequest : class
        where TResponse : class
    {
        var wire = (Method<TRequest, TResponse>)method.Wire!;
        return method.InFrames && TrySendFrame(method, (IMessage)call.Request!, call.Context, headers) is { } pending
            ? AwaitReplyAsync(pending, wire, call, headers) : CallAsync(wire, call, headers);
    }

    /// <summary>
    /// Whether the failure of a fetch does not claim that a write had no effect. Only the response of a read can be
    /// too large for this node (<see cref="ForwardedMessageStream"/>).
    /// </summary>
    private static bool HoldsForServedCall(RpcException failure) => Errors.Of(failure) is { } error
        ? error.OutcomeUnknown || error is { Code: NodeErrorCode.InvalidArgument, Reason: NodeErrorReason.MemoryFull }
        : failure.StatusCode is StatusCode.Cancelled or StatusCode.DeadlineExceeded;

    private async Task<TResponse?> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> wire,
        ApiCall<TRequest, TResponse> call, string[] headers)
        where TRequest : class
        where TResponse : class
    {
        // A request that was translated from JSON can exceed the limit. The peer's gRPC server would refuse it as if
        // it were overloaded, and clients would retry.
        if (((IMessage)call.Request!).CalculateSize() is var bytes && bytes > requestBytesMax)
            throw NodeException.Invalid($"the request is {bytes} bytes long; the limit is {requestBytesMax}");
        var options = ForwardedHeaders.OptionsOf(call.Context, headers);
        if (call.Responses is not { } responses)
            return await Connect().AsyncUnaryCall(wire, null, options, call.Request!).ConfigureAwait(false);
        using var stream = Connect().AsyncServerStreamingCall(wire, null, options, call.Request!);
        while (await stream.ResponseStream.MoveNext(options.CancellationToken).ConfigureAwait(false))
            await responses.WriteAsync(stream.ResponseStream.Current, options.CancellationToken).ConfigureAwait(false);
        return null;
    }

    private PendingCall? TrySendFrame(ApiMethod method, IMessage request, RequestContext context, string[] headers)
    {
        TimeSpan? left = context.Deadline == DateTime.MaxValue ? null : context.Deadline - Ambient.UtcNow;
        if (left <= TimeSpan.Zero || context.CancellationToken.IsCancellationRequested || !forwarder.TryReach(id)
            || request.CalculateSize() >= FrameBytesLimit)
            return null;
        var call = new ForwardedCall
        {
            Method = method.FullName, Request = request.ToByteString(),
            TimeoutMs = (uint)Math.Min(Math.Ceiling(left?.TotalMilliseconds ?? 0), uint.MaxValue),
        };
        ForwardedHeaders.AddTo(call.Headers, context, headers);
        var pending = forwarder.TryForward(id, call, isLost);
        if (pending is not null) counts.Add(ForwardingWay.Frame);
        return pending;
    }

    private async Task<TResponse?> AwaitReplyAsync<TRequest, TResponse>(PendingCall pending,
        Method<TRequest, TResponse> wire, ApiCall<TRequest, TResponse> call, string[] headers)
        where TRequest : class
        where TResponse : class
    {
        ForwardedReply reply;
        using (call.Context.CancellationToken.UnsafeRegister(static sent => ((PendingCall)sent!).Cancel(), pending))
            reply = await pending.Task.ConfigureAwait(false);
        if (reply.Outcome == ForwardingOutcome.Refused)
            return await CallAsync(wire, call, headers).ConfigureAwait(false);
        if (FailureOf(reply, call.Context) is { } failure) throw failure;
        if (reply.Ticket.Length == 0) return wire.ResponseMarshaller.Parse(reply.Response);
        Ambient.Sometimes("a node fetches a large response");
        var fetch = ForwardedHeaders.OptionsOf(call.Context)
            .WithHeaders(new() { { LargeResponses.Header, reply.Ticket } });
        try
        {
            return await Connect(ForwardingWay.Fetch)
                .AsyncUnaryCall(wire, null, fetch, wire.RequestMarshaller.Parse(ByteString.Empty))
                .ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            pending.DiscardResponse();
            if (HoldsForServedCall(e)) throw;
            // The cause is dropped, because a failure to connect would make the call appear to have had no effect.
            throw Lost($"has served the call, but its large response could not be fetched: {e.Status.Detail}");
        }
    }

    private RpcException? FailureOf(ForwardedReply reply, RequestContext context) => reply.Outcome switch
    {
        ForwardingOutcome.Answered => reply.Status == (uint)StatusCode.OK ? null
            : new RpcException(new Status((StatusCode)reply.Status, reply.Detail),
                reply.Error.IsEmpty ? [] : new Metadata { { Errors.Trailer, reply.Error.ToByteArray() } }),
        _ when reply.Outcome == ForwardingOutcome.Expired || context.Deadline <= Ambient.UtcNow =>
            new RpcException(new Status(StatusCode.DeadlineExceeded, $"node {id} did not respond in time")),
        ForwardingOutcome.Cancelled => new RpcException(new Status(StatusCode.Cancelled, "the call was cancelled")),
        _ => Lost("has stopped responding, or has lost its connection to this node"),
    };

    private RpcException Lost(string cause) => new(new Status(StatusCode.Unavailable, $"node {id} {cause}"));
}
