using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Operations;

/// <summary>Keeps up to <see cref="KeptMax"/> operations for reuse.</summary>
internal sealed class OperationPool(CompletionQueue completions, ILogger log)
{
    private const int KeptMax = 4096;
    private readonly ConcurrentQueue<Operation> _kept = new();
    private int _count;

    /// <summary>
    /// Completes a cancelled operation, and takes over one reference to it. This runs on the application's thread that
    /// cancelled the token, so the continuation is run on the thread pool.
    /// </summary>
    public void OnCancelled(Operation operation)
    {
        Log.Cancelled(log, operation.Kind, operation.Keyspace);
        completions.Add(operation);
        completions.DrainElsewhere();
    }

    public Operation Rent()
    {
        if (!_kept.TryDequeue(out var operation)) return new Operation(this);
        Interlocked.Decrement(ref _count);
        return operation;
    }

    public void Return(Operation operation)
    {
        if (Interlocked.Increment(ref _count) > KeptMax)
        {
            Interlocked.Decrement(ref _count);
            return;
        }
        _kept.Enqueue(operation);
    }
}
