using System.Collections.Concurrent;

namespace KvStore.Backup.Concurrency;

/// <summary>
/// Processes items with a fixed number of asynchronous workers. Unlike <see cref="Parallel"/>, it uses the thread pool
/// only after a worker has had to wait, so that simulations run on one thread.
/// </summary>
internal static class ParallelLoop
{
    /// <summary>
    /// Starts the items in order. The first failure cancels the token of the other workers, and is thrown when all of
    /// them have stopped.
    /// </summary>
    public static async Task RunAsync<T>(IEnumerable<T> items, int workers, Func<T, CancellationToken, Task> process,
        CancellationToken cancellationToken)
    {
        var waiting = new ConcurrentQueue<T>(items);
        using var failure = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await Task.WhenAll(Enumerable.Range(0, workers).Select(_ => WorkAsync())).ConfigureAwait(false);

        async Task WorkAsync()
        {
            try
            {
                while (waiting.TryDequeue(out var item))
                {
                    failure.Token.ThrowIfCancellationRequested();
                    await process(item, failure.Token).ConfigureAwait(false);
                }
            }
            catch when (failure.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
            {
                // Another worker reports the cause. An aborted download may fail with an I/O error that would hide it.
            }
            catch
            {
                await failure.CancelAsync().ConfigureAwait(false);
                throw;
            }
        }
    }
}
