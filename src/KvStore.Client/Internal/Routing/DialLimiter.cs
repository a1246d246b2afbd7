namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Limits how many new clients connect at the same time. If hundreds of clients in one process connected at once, every
/// endpoint would seem slow. Thread-safe.
/// </summary>
internal sealed class DialLimiter(int count)
{
    internal const int PeriodsMax = 3;

    private readonly SemaphoreSlim _free = new(count);
    private int _connectedClients;

    public static DialLimiter OfProcess { get; } = new(8);

    /// <summary>
    /// Waits for a free slot, for at most <see cref="PeriodsMax"/> periods. It gives up earlier after a period in which
    /// no other client has connected, because the slots are then held by clients of an unreachable cluster.
    /// </summary>
    /// <param name="period">Returns a task that completes after one period.</param>
    /// <returns>True if the caller has acquired a slot, which it must release.</returns>
    public async Task<bool> TryTakeAsync(Func<Task> period)
    {
        using var givingUp = new CancellationTokenSource();
        var turn = _free.WaitAsync(givingUp.Token);
        for (var periods = 0; periods < PeriodsMax && !turn.IsCompleted; periods++)
        {
            var connectedBefore = Volatile.Read(ref _connectedClients);
            await Task.WhenAny(turn, period()).ConfigureAwait(false);
            if (Volatile.Read(ref _connectedClients) == connectedBefore) break;
        }
        await givingUp.CancelAsync().ConfigureAwait(false);
        await turn.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return turn.IsCompletedSuccessfully;
    }

    public void Release(bool hasConnected)
    {
        if (hasConnected) Interlocked.Increment(ref _connectedClients);
        _free.Release();
    }
}
