namespace KvStore.Client.Internal.Recipes;

/// <summary>Notifies a waiter when keys are created under a prefix. Only one caller may wait at a time.</summary>
internal sealed class NewKeyNotifier : IDisposable
{
    private readonly IKvOperations _keyspace;
    private readonly string _prefix;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stop;
    private readonly CancellationToken _cancelled;
    private readonly Task _listening;
    private TaskCompletionSource _keyCreated = New();

    public NewKeyNotifier(IKvOperations keyspace, string prefix, TimeProvider time, CancellationToken cancellationToken)
    {
        (_keyspace, _prefix, _time, _cancelled) = (keyspace, prefix, time, cancellationToken);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _listening = ListenAsync(_stop.Token);
    }

    /// <summary>
    /// Waits for the first of three events: a key was created since the previous wait; the watch started or restarted,
    /// and may have missed keys; or the timeout elapsed. A caller that reads the keys after each wait misses none of
    /// them.
    /// </summary>
    /// <exception cref="KvException">The watch has failed.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public async Task WaitAsync(TimeSpan most)
    {
        var rung = Volatile.Read(ref _keyCreated);
        using var over = CancellationTokenSource.CreateLinkedTokenSource(_cancelled);
        await Task.WhenAny(rung.Task, _listening, Task.Delay(most, _time, over.Token)).ConfigureAwait(false);
        await over.CancelAsync().ConfigureAwait(false);
        _cancelled.ThrowIfCancellationRequested();
        if (_listening.IsCompleted) await _listening.ConfigureAwait(false);
        if (rung.Task.IsCompleted) Volatile.Write(ref _keyCreated, New());
    }

    public void Dispose()
    {
        _stop.Cancel();
        // No caller awaits the watch any more, so any exception is observed and ignored here.
        _ = _listening.ContinueWith(static (ended, stop) =>
        {
            _ = ended.Exception;
            ((CancellationTokenSource)stop!).Dispose();
        }, _stop, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }

    private async Task ListenAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await using var watch =
                _keyspace.WatchAsync(KvRange.Prefix(_prefix), RestartableWatch.FromNow(KvWatchKinds.Puts),
                    cancellationToken)
                    .GetAsyncEnumerator(cancellationToken);
            while (await watch.MoveNextUnlessCompactedAsync().ConfigureAwait(false))
                // Only version 1 is a new key. Higher versions are updates of keys that are already known.
                if (watch.Current.Events.Count == 0 || watch.Current.Events.Any(put => put.Entry.Version == 1))
                    Volatile.Read(ref _keyCreated).TrySetResult();
        }
    }

    private static TaskCompletionSource New() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
