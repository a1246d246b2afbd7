using System.Runtime.CompilerServices;

namespace KvStore.Client.Internal;

/// <summary>
/// The operators that the client needs on asynchronous sequences. .NET 8 has none, and a dependency on
/// System.Linq.AsyncEnumerable would conflict with System.Linq.Async in applications.
/// </summary>
internal static class AsyncSequences
{
    public static async IAsyncEnumerable<TResult> Map<T, TResult>(this IAsyncEnumerable<T> source,
        Func<T, TResult> map, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var item in source.WithCancellation(cancellationToken).ConfigureAwait(false))
            yield return map(item);
    }

    public static async IAsyncEnumerable<T> Empty<T>()
    {
        await Task.CompletedTask.ConfigureAwait(false);
        yield break;
    }
}
