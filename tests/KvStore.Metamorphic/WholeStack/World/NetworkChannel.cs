using System.Globalization;
using Grpc.Core;
using KvStore.Metamorphic.Stack;
using KvStore.Protocol;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>Replaces the HTTP/2 channel from a process to one address.</summary>
internal sealed class NetworkChannel(StackWorld world, SimulatedProcess client, string url)
    : ChannelBase(url), IDisposable
{
    public string Id { get; } = $"channel {++world.ChannelCount}";
    public StackWorld World => world;
    public SimulatedProcess Client => client;
    public IConnectionObserver? Observer { get; init; }
    public Func<string>? ClusterId { get; init; }
    public Func<int?>? Generation { get; init; }
    public bool IsBehindProxy { get; init; }
    /// <summary>The client's region, or null if it is near all nodes. Node n lies in region n mod 3.</summary>
    public int? Region { get; init; }
    /// <summary>The node whose tunnel carries the calls, or null if they go directly.</summary>
    public VirtualNode? Relay { get; init; }
    public List<NetworkCall> OpenCalls { get; } = [];
    public bool IsDisposed { get; private set; }

    public override CallInvoker CreateCallInvoker() => new Invoker(this);

    public void Dispose()
    {
        IsDisposed = true;
        foreach (var call in OpenCalls.ToArray()) call.Cancel();
    }

    private NetworkCall Start(IMethod method, CallOptions options, byte[]? request)
    {
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        Metadata headers = [.. options.Headers ?? []];
        if (ClusterId?.Invoke() is { Length: > 0 } id) headers.Add(CallHeaders.ClusterId, id);
        if (Generation?.Invoke() is { } own)
            headers.Add(CallHeaders.Generation, own.ToString(CultureInfo.InvariantCulture));
        client.Calling?.Invoke();
        return new NetworkCall(this, method.FullName, options.WithHeaders(headers), request);
    }

    private sealed class Invoker(NetworkChannel channel) : CallInvoker
    {
        private static readonly Task<Metadata> NoHeaders = Task.FromResult(Metadata.Empty);

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
        {
            var call = channel.Start(method, options, method.RequestMarshaller.Encode(request));
            return new(ReceiveAsync(), NoHeaders, NoStatus, NoTrailers, call.Cancel);

            async Task<TResponse> ReceiveAsync()
            {
                await call.Responses.MoveNext(CancellationToken.None);
                return method.ResponseMarshaller.Decode(call.Responses.Current);
            }
        }

        public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
        {
            var call = channel.Start(method, options, method.RequestMarshaller.Encode(request));
            return new(Responses(call, method.ResponseMarshaller), NoHeaders, NoStatus, NoTrailers, call.Cancel);
        }

        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options)
        {
            var call = channel.Start(method, options, request: null);
            return new(new EncodingWriter<TRequest>(call.Requests, method.RequestMarshaller),
                Responses(call, method.ResponseMarshaller), NoHeaders, NoStatus, NoTrailers, call.Cancel);
        }

        public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
            string? host, CallOptions options, TRequest request) =>
            throw new NotSupportedException("A blocking call would stop the only thread.");

        public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options) =>
            throw new NotSupportedException("The server has no client-streaming calls.");

        private static Status NoStatus() => throw new NotSupportedException("Only exceptions carry the status.");

        private static Metadata NoTrailers() => throw new NotSupportedException("Only exceptions carry the trailers.");

        private static DecodingReader<T> Responses<T>(NetworkCall call, Marshaller<T> marshaller) =>
            new(call.Responses, marshaller, static read => read);
    }
}
