using Grpc.Core;

namespace KvStore.Metamorphic.Stack;

/// <param name="guard">Wraps each read, to translate its exceptions.</param>
internal sealed class DecodingReader<T>(IAsyncStreamReader<byte[]> inner, Marshaller<T> marshaller,
    Func<Task<bool>, Task<bool>> guard) : IAsyncStreamReader<T>
{
    public T Current { get; private set; } = default!;

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (!await guard(inner.MoveNext(cancellationToken))) return false;
        Current = marshaller.Decode(inner.Current);
        return true;
    }
}
