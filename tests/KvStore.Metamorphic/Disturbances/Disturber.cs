using KvStore.Metamorphic.Clients;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Disturbances;

/// <summary>Decides what happens between the steps of the disturbed run.</summary>
internal sealed class Disturber
{
    private readonly TestClient _client;
    private readonly VirtualRandom _random, _policies;
    private readonly Coverage _coverage;
    private readonly Action<string> _log;
    private readonly RangeChanges _ranges;
    private readonly BackupAndRestore _backup;
    private readonly int _changeover;
    /// <summary>The step before which a continuous backup starts, or null for a restore from a full backup.</summary>
    private readonly int? _logStart;
    private readonly int[] _restarts;
    private Task _handOff = Task.CompletedTask;

    public Disturber(ulong seed, TestClient client, int changeover, Coverage coverage, Action<string> log)
    {
        (_client, _changeover, _coverage, _log) = (client, changeover, coverage, log);
        _random = VirtualRandom.Stream(seed, "disturbances");
        _policies = VirtualRandom.Stream(seed, "policies");
        _ranges = new RangeChanges(client.Cluster, _random, Report);
        _backup = new BackupAndRestore(client.Cluster);
        if (changeover < Schedule.Steps && _random.Chance(50)) _logStart = Math.Max(0, changeover - _random.Next(50));
        _restarts = [.. Enumerable.Range(0, Schedule.RestartsMax).Select(_ => _random.Next(Schedule.Steps))];
    }

    /// <summary>
    /// The number of the step before which the cluster is upgraded, if it runs an old cluster version.
    /// </summary>
    public required int UpgradeStep { get; init; }

    public async Task BeforeStepAsync(int step)
    {
        if (step == _logStart)
        {
            await FinishHandOffAsync();
            await _backup.StartLogAsync();
            Report("StartContinuousBackup", "", true);
        }
        if (step == UpgradeStep && _client.Cluster.OldVersion is not null) await UpgradeAsync();
        if (_restarts.Contains(step)) await RestartAsync();
        if (_policies.Chance(1)) await _ranges.PlaceAsync();
        if (!_random.Chance(15)) return;
        await FinishHandOffAsync();
        if (_random.Chance(20))
        {
            // Let the watches catch up first, because a watch survives a merge only if it has received every event.
            await _client.Time.SettleAsync();
            if (await _ranges.MergeAsync() is { } merged) _client.DropHistory(merged.Keyspace, merged.Keys, step);
            return;
        }
        BeginHandOff();
        // Usually wait for the hand-off to finish. In the remaining cases, it runs concurrently with the next steps.
        if (_random.Chance(60)) await FinishHandOffAsync();
    }

    public Task FinishHandOffAsync() => _handOff;

    public async Task RestoreAsync()
    {
        await FinishHandOffAsync();
        // Use a standby only in the first round. Its promotion restarts the TTLs of leases, so after the first round
        // the leases would expire in a later round than in the undisturbed run.
        var usesStandby = _logStart is not null && _changeover < Schedule.StepsPerRound
            && _client.Cluster.OldVersion is null;
        var source = await _backup.RestoreIntoNewClusterAsync(usesStandby ? DisturbStandbyAsync : null);
        _client.ChangeOverToNewCluster(_changeover);
        Report($"RestoreFrom{source}", "", true);
    }

    private async Task DisturbStandbyAsync()
    {
        await _ranges.SplitAsync();
        await _ranges.MoveAsync();
        await _client.Cluster.RestartFromCheckpointsAsync();
    }

    private void BeginHandOff() => _handOff = _random.Chance(50) ? _ranges.SplitAsync() : _ranges.MoveAsync();

    private async Task UpgradeAsync()
    {
        _client.Cluster.OldVersion = null;
        var version = await _client.Sdk.Cluster.UpgradeAsync();
        Report("Upgrade", $"to version {version}", true);
    }

    private async Task RestartAsync()
    {
        await FinishHandOffAsync();
        await _client.Time.SettleAsync();
        if (_random.Chance(40))
        {
            // Start a range hand-off, which takes about a millisecond, and crash at a random stage of it.
            BeginHandOff();
            await _client.Time.PassAsync(_random.Next(1500) / 1e6);
        }
        var usesCheckpoints = _random.Chance(50);
        await (usesCheckpoints ? _client.Cluster.RestartFromCheckpointsAsync() : _client.Cluster.RestartAsync());
        // Give the watches time to reconnect.
        await _client.Time.SettleAsync();
        Report(usesCheckpoints ? "RestartFromCheckpoints" : "RestartFromLog", "", true);
    }

    private void Report(string name, string details, bool succeeded)
    {
        _coverage.Count(name, succeeded);
        _log($"*** {name} {details}");
    }
}
