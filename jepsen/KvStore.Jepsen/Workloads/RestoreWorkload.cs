using System.Text.Json.Nodes;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Runs another workload with backups that are taken under faults. At the end, the full backups and several recovery
/// points of the continuous backup are restored under new prefixes, and their states are recorded for its checker.
/// </summary>
/// <param name="load">The other workload.</param>
/// <param name="readState">Reads the workload's state from a snapshot in which its keys have the given prefix.</param>
internal sealed class RestoreWorkload(IWorkload load, Func<IKvReader, string, Task<JsonNode?>> readState) : IWorkload
{
    /// <summary>Operations whose request is the period in which the restored state must have existed.</summary>
    public const string Restore = "restore", FullRestore = "full-restore";

    private const int RecoveryPointsMax = 8;

    /// <summary>The tolerated error in converting the wall clock to the recorder's clock, in nanoseconds.</summary>
    public const long ClockTolerance = 50_000_000;

    private WorkloadContext _site = null!;
    private BackgroundBackups? _backups;
    private int _restores;

    public string? PickCut(Random random) => load.PickCut(random);

    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        _site = site;
        await load.PrepareAsync(site, cancellationToken);
        _backups = new BackgroundBackups(site);
        await _backups.AwaitWindowAsync(DateTimeOffset.MinValue, cancellationToken);
    }

    public Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        _backups!.StartFullBackups();
        return load.StepAsync(actor, stop);
    }

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        var (wallClock, recorderClock) = (DateTimeOffset.UtcNow, _site.Recorder.Now);
        if (!await load.FinishAsync(actor)) return false;
        var window = await _backups!.AwaitWindowAsync(wallClock, CancellationToken.None);
        foreach (var (location, from, until) in await _backups.StopAsync())
            await RestoreAsync(actor, FullRestore, location, null, new(from, until));
        var seconds = (int)(window.Until - window.From).TotalSeconds;
        var points = Enumerable.Range(0, RecoveryPointsMax)
            .Select(i => window.From.AddSeconds((long)seconds * i / (RecoveryPointsMax - 1))).Distinct();
        foreach (var point in points)
        {
            var instant = recorderClock + (long)(point - wallClock).TotalNanoseconds;
            await RestoreAsync(actor, Restore, _backups.ContinuousLocation, point,
                new(instant - ClockTolerance, instant + ClockTolerance));
        }

        return true;
    }

    public Task CleanUpAsync() =>
        Task.WhenAll(load.CleanUpAsync(), _backups?.DisposeAsync().AsTask() ?? Task.CompletedTask);

    /// <summary>
    /// Restores a backup under a new prefix and records its state. The cluster has been healed by now, so a failed
    /// restore ends the run with its exception.
    /// </summary>
    private async Task RestoreAsync(RecordingClient actor, string op, string location, DateTimeOffset? point,
        JsonArray period)
    {
        var prefix = $"restored-{++_restores}/";
        var client = _site.Client.Current;
        using var store = new KvBackupStore(location);
        try
        {
            var all = new KvRestorePrefix("") { TargetPrefix = prefix };
            await store.RestoreAsync(client, new KvRestoreOptions { RecoveryPoint = point, Prefix = all });
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.NothingRestored)
        {
            // The checker decides whether the state could be empty.
        }

        var state = await readState(await client.SnapshotAsync(), prefix);
        await actor.ReadAsync("", op, period, _ => Task.FromResult(state));
    }
}
