using KvStore.Backup;
using KvStore.Client;

namespace KvStore.Jepsen.Workloads;

/// <summary>Runs a continuous backup and takes full backups in the background.</summary>
internal sealed class BackgroundBackups : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RestartInterval = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan CatchUpTimeMax = TimeSpan.FromSeconds(60);
    private readonly WorkloadContext _site;
    private readonly KvBackupStore _store;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _continuous;
    private readonly Lazy<Task> _full;
    private readonly List<(string Location, long From, long Until)> _fullBackups = [];
    private readonly TaskCompletionSource _hasFullBackup = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile string _lastError = "none";

    /// <summary>Starts the continuous backup.</summary>
    public BackgroundBackups(WorkloadContext site)
    {
        _site = site;
        _store = Open(Directory.CreateDirectory(ContinuousLocation).FullName);
        _continuous = Task.Run(RunContinuousAsync);
        _full = new Lazy<Task>(() => Task.Run(TakeFullBackupsAsync));
    }

    public string ContinuousLocation => Path.Combine(_site.Directory, "backups", "continuous");

    /// <summary>Starts the full backups, unless they are running. The recorder's clock must have started.</summary>
    public void StartFullBackups() => _ = _full.Value;

    /// <summary>Waits until the continuous backup can restore the given point in time.</summary>
    /// <exception cref="InvalidOperationException">The backup has more than one recovery window, so the time between
    /// them cannot be restored.</exception>
    /// <exception cref="TimeoutException">The backup does not catch up.</exception>
    public async Task<KvRecoveryWindow> AwaitWindowAsync(DateTimeOffset instant, CancellationToken cancellationToken)
    {
        for (var waited = TimeSpan.Zero; waited < CatchUpTimeMax; waited += Interval)
        {
            await Task.Delay(Interval, cancellationToken);
            if (_continuous.IsCompleted) await _continuous;
            var windows = await _store.ListRecoveryWindowsAsync(cancellationToken);
            if (windows.Count > 1)
                throw new InvalidOperationException($"the continuous backup has a gap after {windows[0].Until:O}");
            if (windows is [var window] && window.Until > instant) return window;
        }

        throw new TimeoutException(
            $"the continuous backup did not catch up in {CatchUpTimeMax.TotalSeconds} s; last error: {_lastError}");
    }

    /// <summary>
    /// Stops all backups and verifies the files of the continuous backup. If the faults have prevented every full
    /// backup so far, the method first waits for one to finish.
    /// </summary>
    /// <returns>The finished full backups, each with the period in which it was taken.</returns>
    public async Task<IReadOnlyList<(string Location, long From, long Until)>> StopAsync()
    {
        await Task.WhenAny(_hasFullBackup.Task, _full.Value, Task.Delay(CatchUpTimeMax, _stop.Token));
        await CancelAsync();
        await _store.VerifyAsync(CancellationToken.None);
        return _fullBackups.Count > 0 ? _fullBackups
            : throw new InvalidOperationException($"no full backup succeeded; last error: {_lastError}");
    }

    public async ValueTask DisposeAsync()
    {
        // A failure was either reported by StopAsync, or the run has already failed for another reason.
        await CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _store.Dispose();
        _stop.Dispose();
    }

    private async Task CancelAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_continuous, _full.Value);
    }

    /// <summary>
    /// Runs the continuous backup, and interrupts it regularly. After each interruption, the backup must resume without
    /// missing any change.
    /// </summary>
    private async Task RunContinuousAsync()
    {
        var options = new KvContinuousBackupOptions { Interval = Interval };
        while (!_stop.IsCancellationRequested)
        {
            using var turn = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            turn.CancelAfter(RestartInterval);
            await TryAsync(client => _store.RunContinuousBackupAsync(client, options, turn.Token), turn.Token);
        }
    }

    /// <summary>
    /// Takes full backups repeatedly. The pause between them doubles, so that a long run has few backups to restore.
    /// </summary>
    private async Task TakeFullBackupsAsync()
    {
        var pause = TimeSpan.FromSeconds(1);
        for (var number = 1; !_stop.IsCancellationRequested; number++)
        {
            var location = Path.Combine(_site.Directory, "backups", $"full-{number}");
            using var store = Open(location);
            var from = _site.Recorder.Now;
            if (!await TryAsync(client => store.CreateBackupAsync(client, null, _stop.Token), _stop.Token))
                continue;
            _fullBackups.Add((location, from, _site.Recorder.Now));
            _hasFullBackup.TrySetResult();
            await Task.Delay(pause, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            pause *= 2;
        }
    }

    /// <returns>False if the call was cancelled or failed in a way that a fault explains.</returns>
    private async Task<bool> TryAsync(Func<KvClient, Task> call, CancellationToken cancellationToken)
    {
        try
        {
            await call(_site.Client.Current);
            return true;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return false;
        }
        catch (Exception e) when ((e as KvException ?? e.InnerException) is KvException { IsTransient: true })
        {
            _lastError = e.Message;
            await Task.Delay(Interval, CancellationToken.None);
            return false;
        }
    }

    /// <summary>Opens a location without a key, also if a nemesis encrypts the nodes.</summary>
    private static KvBackupStore Open(string location) => new(location, new() { AllowPlaintext = true });
}
