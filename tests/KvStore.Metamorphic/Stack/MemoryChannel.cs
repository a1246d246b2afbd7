using Grpc.Core;

namespace KvStore.Metamorphic.Stack;

/// <summary>
/// An in-memory channel that replaces HTTP/2 between a client and a <see cref="NodeServer"/>. It does not forward gRPC
/// deadlines, because they are in real time. The server instead applies its default time limit, in virtual time.
/// </summary>
/// <param name="server">Returns the node's current server, or null while the node is down.</param>
internal sealed class MemoryChannel(Func<NodeServer?> server) : ChannelBase("memory")
{
    public override CallInvoker CreateCallInvoker() => new Invoker(server);

    private static RpcException NodeIsDown() => new(new Status(StatusCode.Unavailable, "the node is down",
        new HttpRequestException(HttpRequestError.ConnectionError)));

    /// <summary>As in gRPC, a refused connection fails the first read, and not the start of the call.</summary>
    private sealed class RefusedStream<T> : IAsyncStreamReader<T>
    {
        public T Current => throw new InvalidOperationException("The stream has no message.");

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromException<bool>(NodeIsDown());
    }

    private sealed class Invoker(Func<NodeServer?> findServer) : CallInvoker
    {
        private static readonly Task<Metadata> NoHeaders = Task.FromResult(Metadata.Empty);

        private NodeServer Server => findServer() ?? throw NodeIsDown();

        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
        {
            return new(CallAsync(method.RequestMarshaller.Encode(request)), NoHeaders,
                static () => Status.DefaultSuccess, static () => Metadata.Empty, static () => { });

            async Task<TResponse> CallAsync(byte[] bytes)
            {
                await Task.Yield();
                var server = Server;
                var call = server.Invoker.AsyncUnaryCall(Wire.Raw(method), host, WithoutDeadline(options), bytes);
                return method.ResponseMarshaller.Decode(await ReceiveAsync(call.ResponseAsync, server));
            }
        }

        public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
        {
            if (findServer() is not { } server)
                return new(new RefusedStream<TResponse>(), NoHeaders, static () => NodeIsDown().Status,
                    static () => Metadata.Empty, static () => { });
            var call = server.Invoker.AsyncServerStreamingCall(Wire.Raw(method), host, WithoutDeadline(options),
                method.RequestMarshaller.Encode(request));
            return new(Responses(call.ResponseStream, method.ResponseMarshaller, server), NoHeaders, call.GetStatus,
                call.GetTrailers, call.Dispose);
        }

        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options)
        {
            var server = Server;
            var call = server.Invoker.AsyncDuplexStreamingCall(Wire.Raw(method), host, WithoutDeadline(options));
            return new(new EncodingWriter<TRequest>(call.RequestStream, method.RequestMarshaller),
                Responses(call.ResponseStream, method.ResponseMarshaller, server), NoHeaders, call.GetStatus,
                call.GetTrailers, call.Dispose);
        }

        public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
            string? host, CallOptions options, TRequest request) =>
            throw new NotSupportedException("A blocking call would stop the only thread.");

        public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
            Method<TRequest, TResponse> method, string? host, CallOptions options) =>
            throw new NotSupportedException("The server has no client-streaming calls.");

        private static CallOptions WithoutDeadline(CallOptions options) =>
            new(options.Headers, cancellationToken: options.CancellationToken);

        private static DecodingReader<T> Responses<T>(IAsyncStreamReader<byte[]> stream, Marshaller<T> marshaller,
            NodeServer server) => new(stream, marshaller, read => ReceiveAsync(read, server));

        /// <summary>
        /// Awaits a response, and converts failures to <see cref="RpcException"/> as gRPC does. It always yields, so
        /// that the caller does not continue on the server's call stack.
        /// </summary>
        private static async Task<T> ReceiveAsync<T>(Task<T> response, NodeServer server)
        {
            try
            {
                return await response.WaitAsync(server.Stopped).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            }
            catch (Exception e) when (e is not RpcException || server.Stopped.IsCancellationRequested)
            {
                var code = server.Stopped.IsCancellationRequested ? StatusCode.Unavailable
                    : e is OperationCanceledException ? StatusCode.Cancelled : StatusCode.Unknown;
                throw new RpcException(new Status(code, code == StatusCode.Unknown ? e.ToString() : e.Message, e));
            }
        }
    }
}
