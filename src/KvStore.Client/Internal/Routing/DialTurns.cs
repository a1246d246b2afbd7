namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Limits how many new clients dial at once. If hundreds of clients of one process did, every endpoint would seem
/// slow. Thread-safe.
/// </summary>
internal sealed class DialTurns(int count)
{
    internal const int PeriodsMax = 3;

    private readonly SemaphoreSlim _free = new(count);
    private int _connectedClients;

    public static DialTurns OfProcess { get; } = new(8);

    /// <summary>
    /// Waits for a turn. It gives up after a period in which no other client has connected, because the turns then
    /// belong to clients of an unreachable cluster, and otherwise after <see cref="PeriodsMax"/> periods.
    /// </summary>
    /// <param name="period">Returns a task that completes after one period.</param>
    /// <returns>True if the caller has a turn, which it must release.</returns>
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
