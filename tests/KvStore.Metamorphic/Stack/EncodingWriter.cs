using Grpc.Core;

namespace KvStore.Metamorphic.Stack;

internal sealed class EncodingWriter<T>(IAsyncStreamWriter<byte[]> inner, Marshaller<T> marshaller)
    : IClientStreamWriter<T>, IServerStreamWriter<T>
{
    public WriteOptions? WriteOptions { get; set; }

    public Task WriteAsync(T message) => inner.WriteAsync(marshaller.Encode(message));

    public Task WriteAsync(T message, CancellationToken cancellationToken) =>
        inner.WriteAsync(marshaller.Encode(message), cancellationToken);

    public Task CompleteAsync() => ((IClientStreamWriter<byte[]>)inner).CompleteAsync();
}
