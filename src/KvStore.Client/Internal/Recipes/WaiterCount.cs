using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// Counts the callers that are waiting for a semaphore. They queue on one lock, called the gate, so the count is read
/// from that lock. Concurrent callers of this class share one request to the cluster. Thread-safe.
/// </summary>
internal sealed class WaiterCount(string gateName)
{
    /// <summary>
    /// A new caller reuses the result of a running request only if that request is at most this old. An older request
    /// may return an outdated count, and has already used part of its timeout.
    /// </summary>
    private static readonly TimeSpan SharedAgeMax = TimeSpan.FromMilliseconds(20);

    private readonly Lock _lock = new();
    private Task<KvLockDescription>? _call;
    private long _calledAt;

    /// <summary>
    /// Returns the number of callers that hold or wait for the gate lock, on which the semaphore's waiters queue.
    /// </summary>
    public async Task<long> ReadAsync(KvClient client, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var time = client.Options.TimeProvider;

        Task<KvLockDescription> call;
        lock (_lock)
        {
            if (_call is not { IsCompleted: false } || time.GetElapsedTime(_calledAt) >= SharedAgeMax)
            {
                _calledAt = time.GetTimestamp();
                _call = client.Locks.DescribeAsync(gateName, 1, CancellationToken.None);
                _ = ObserveAsync(_call);
            }
            call = _call;
        }
        var gate = await call.WaitAsync(cancellationToken).ConfigureAwait(false);
        return gate.WaitingCount + (gate.Holder is null ? 0 : 1);
    }

    /// <summary>
    /// Awaits the request and ignores its error. Otherwise the error would be reported as an unobserved task exception
    /// if all callers have been cancelled.
    /// </summary>
    private static async Task ObserveAsync(Task call) =>
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
