using Grpc.Core;

namespace KvStore.Client.Internal.ReleasedServer;

/// <inheritdoc cref="ITranslatedMethod{TRequest, TResponse}"/>
internal sealed class TranslatedMethod<TRequest, TResponse, TOldRequest, TOldResponse>(CallInvoker server,
    IMethod method) : ITranslatedMethod<TRequest, TResponse>
    where TRequest : class where TResponse : class where TOldRequest : class where TOldResponse : class
{
    private readonly Method<TOldRequest, TOldResponse> _old =
        new(method.Type, method.ServiceName, method.Name, Unused<TOldRequest>(), Unused<TOldResponse>());

    public AsyncUnaryCall<TResponse> Unary(CallOptions options, TRequest request)
    {
        var call = server.AsyncUnaryCall(_old, null, options, Messages.Copy<TOldRequest>(request));
        return new(ResponseAsync(), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);

        async Task<TResponse> ResponseAsync() => Messages.Copy<TResponse>(await call.ConfigureAwait(false));
    }

    public AsyncServerStreamingCall<TResponse> ServerStreaming(CallOptions options, TRequest request)
    {
        var call = server.AsyncServerStreamingCall(_old, null, options, Messages.Copy<TOldRequest>(request));
        return new(new Reader(call.ResponseStream), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers,
            call.Dispose);
    }

    public AsyncDuplexStreamingCall<TRequest, TResponse> Duplex(CallOptions options)
    {
        var call = server.AsyncDuplexStreamingCall(_old, null, options);
        return new(new Writer(call.RequestStream), new Reader(call.ResponseStream), call.ResponseHeadersAsync,
            call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private static Marshaller<T> Unused<T>() => Marshallers.Create<T>(
        (T _) => throw new NotSupportedException("Local calls are not serialized."),
        (byte[] _) => throw new NotSupportedException("Local calls are not serialized."));

    private sealed class Reader(IAsyncStreamReader<TOldResponse> old) : IAsyncStreamReader<TResponse>
    {
        public TResponse Current { get; private set; } = default!;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await old.MoveNext(cancellationToken).ConfigureAwait(false)) return false;
            Current = Messages.Copy<TResponse>(old.Current);
            return true;
        }
    }

    private sealed class Writer(IClientStreamWriter<TOldRequest> old) : IClientStreamWriter<TRequest>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(TRequest message) => old.WriteAsync(Messages.Copy<TOldRequest>(message));

        public Task WriteAsync(TRequest message, CancellationToken cancellationToken) =>
            old.WriteAsync(Messages.Copy<TOldRequest>(message), cancellationToken);

        public Task CompleteAsync() => old.CompleteAsync();
    }
}
