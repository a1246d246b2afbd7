using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>Measures a standby's lag, its rate of catching up, a switchover and a promotion.</summary>
internal sealed class StandbyBench(Workspace workspace, TargetOptions cliffs)
{
    private const int Callers = 64, PutsPerSecond = 2000, ValueBytes = 100;
    private const double SmallGigabytes = 0.1, LargeGigabytes = 5, LoadSecondsMax = 60;

    private static readonly RecordSet Documents = RecordSet.Json(RecordSet.FourRanges);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly string _location = workspace.PathOf("standby-backup");
    private readonly TimeSpan _loadTime = TimeSpan.FromSeconds(Math.Min(cliffs.PauseSeconds, LoadSecondsMax));
    private int _puts;

    public async Task<List<TargetResult>> RunAsync()
    {
        List<TargetResult> results = [];
        double[] sizes = [Math.Min(SmallGigabytes, cliffs.Gigabytes), Math.Min(LargeGigabytes, cliffs.Gigabytes)];
        foreach (var gigabytes in sizes.Distinct())
        {
            using (var primary = LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.BasePort))
            {
                await using var client = await primary.ConnectAsync();
                await Documents.LoadAsync(client, Enumerable.Range(0, Documents.CountOf(gigabytes)),
                    workspace.Interrupted);
                using var backup = new Background(primary.Kvctl("backup", "run", _location, "--every", "1s"));
                using var standby = StartStandby();
                await using var copy = await standby.ConnectAsync();
                if (results.Count == 0)
                    results.AddRange(
                    [
                        await MeasureLagAsync(client, standby, copy), await MeasureCatchUpAsync(client, standby, copy),
                        await MeasureSwitchoverAsync(client, primary, standby, copy),
                    ]);
                else results.Add(await MeasurePromotionAsync(standby, copy, gigabytes, DateTimeOffset.UtcNow));
            }
            if (results.Count == 3)
            {
                // The switchover has used up the first standby, so a second one follows the same backup.
                using var standby = StartStandby();
                await using var copy = await standby.ConnectAsync();
                results.Add(await MeasurePromotionAsync(standby, copy, gigabytes, DateTimeOffset.MinValue));
            }
            Directory.Delete(_location, recursive: true);
        }
        return results;
    }

    private async Task<TargetResult> MeasureLagAsync(KvClient client, LocalCluster standby, KvClient copy)
    {
        using var follower = Follow(standby);
        await AwaitAsync(copy, follower, DateTimeOffset.UtcNow);
        var load = LoadDriver.RunOpenAsync(() => PutAsync(client), PutsPerSecond,
            Task.Delay(_loadTime, workspace.Interrupted));
        List<double> lags = [];
        do lags.Add((DateTimeOffset.UtcNow - (await AppliedAsync(copy))!.Value).TotalSeconds);
        while (await Task.WhenAny(load, Task.Delay(PollInterval)) != load);
        (await load).RequireSuccess();
        var p99 = lags.Order().ElementAt((int)(0.99 * lags.Count));
        return new($"a standby's lag beside {PutsPerSecond:N0} puts per second", $"{p99:N1} s at the p99", null,
            "at most 4 s", p99 <= 4);
    }

    private async Task<TargetResult> MeasureCatchUpAsync(KvClient client, LocalCluster standby, KvClient copy)
    {
        var before = _puts;
        var load = await LoadDriver.RunClosedAsync(() => PutAsync(client), Callers,
            Task.Delay(_loadTime / 2, workspace.Interrupted));
        var end = DateTimeOffset.UtcNow;
        // The backup stores the last writes meanwhile, so that the standby then runs alone.
        await Task.Delay(TimeSpan.FromSeconds(4), workspace.Interrupted);
        var clock = Stopwatch.StartNew();
        using var follower = Follow(standby);
        await AwaitAsync(copy, follower, end);
        var (rate, primary) = ((_puts - before) / clock.Elapsed.TotalSeconds, load.RequireSuccess().PerSecond);
        return new($"a standby catches up with the puts of {Callers} callers",
            $"{rate:N0} against {primary:N0} per second, {rate / primary:N1} times as fast", null, "at least 1",
            rate >= primary);
    }

    private async Task<TargetResult> MeasureSwitchoverAsync(KvClient client, LocalCluster primary, LocalCluster standby,
        KvClient copy)
    {
        var command = standby.Kvctl("standby", "switchover", _location, "--primary", primary.Endpoints[0]);
        var (switchover, pause) = (Task.Run(command.Run), Stopwatch.StartNew());
        while (!switchover.IsCompleted && await TryPutAsync(client)) pause.Restart();
        while (!await TryPutAsync(copy)) await await Task.WhenAny(switchover, Task.Delay(PollInterval));
        var seconds = pause.Elapsed.TotalSeconds;
        await switchover;
        return new("the pause of writes in a switchover", $"{seconds:N1} s", null, "at most 10 s", seconds <= 10);
    }

    /// <summary>Promotes the standby as soon as it has the writes before the given time.</summary>
    private async Task<TargetResult> MeasurePromotionAsync(LocalCluster standby, KvClient copy, double gigabytes,
        DateTimeOffset applied)
    {
        using var follower = Follow(standby);
        await AwaitAsync(copy, follower, applied);
        var clock = Stopwatch.StartNew();
        standby.Kvctl("standby", "promote", _location, "--yes").Run();
        await PutAsync(copy);
        var seconds = clock.Elapsed.TotalSeconds;
        return new($"from a promotion to the first write, with {gigabytes * 1000:N0} MB", $"{seconds:N1} s", null,
            "at most 5 s", seconds <= 5);
    }

    private LocalCluster StartStandby() =>
        LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.SecondPort);

    private Background Follow(LocalCluster standby) => new(standby.Kvctl("standby", "run", _location));

    private async Task AwaitAsync(KvClient copy, Background follower, DateTimeOffset time)
    {
        while (!(await AppliedAsync(copy) > time))
        {
            follower.RequireRunning();
            await Task.Delay(PollInterval, workspace.Interrupted);
        }
    }

    private static async Task<DateTimeOffset?> AppliedAsync(KvClient copy) =>
        (await copy.Cluster.MapAsync()).Role?.AppliedUntil;

    /// <summary>Every put has a key of its own, so that the standby cannot combine writes.</summary>
    private async ValueTask PutAsync(KvClient client)
    {
        var number = Interlocked.Increment(ref _puts);
        await client.PutAsync($"{RecordSet.FourRanges[number % 4]}/put/{number}", RandomValues.Create(ValueBytes));
    }

    private async Task<bool> TryPutAsync(KvClient client)
    {
        try
        {
            await PutAsync(client);
            return true;
        }
        catch (KvException e) when (e.Reason == KvErrorReason.Standby)
        {
            return false;
        }
    }

    /// <summary>A command that runs until it is disposed.</summary>
    private sealed class Background(Command command) : IDisposable
    {
        private readonly Process _process = command.Start();

        public void RequireRunning()
        {
            if (_process.HasExited) throw new BenchException($"{command} failed: {_process.StandardError.ReadToEnd()}");
        }

        public void Dispose()
        {
            _process.Kill();
            _process.WaitForExit();
            _process.Dispose();
        }
    }
}
