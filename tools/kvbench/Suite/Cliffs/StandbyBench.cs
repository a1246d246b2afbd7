using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Indexes;
using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>Measures a standby's lag, its rate of catching up, a switchover and a promotion.</summary>
internal sealed class StandbyBench(Workspace workspace, Sizes cliffs)
{
    private const int Callers = 64, PutsPerSecond = 2000, ValueBytes = 100, SmallRecords = 100_000;
    private const double SmallGigabytes = 0.1, LargeGigabytes = 5, LoadSecondsMax = 60;

    private static readonly RecordSet Documents = RecordSet.Json(RecordSet.FourRanges);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan LastLoadTime = TimeSpan.FromSeconds(3);

    private readonly string _location = workspace.PathOf("standby-backup");
    private readonly TimeSpan _loadTime = TimeSpan.FromSeconds(Math.Min(cliffs.PauseSeconds, LoadSecondsMax));
    private int _puts;

    public async Task<List<TargetResult>> RunAsync()
    {
        double[] sizes = [Math.Min(SmallGigabytes, cliffs.Gigabytes), Math.Min(LargeGigabytes, cliffs.Gigabytes)];
        var results = await WithSitesAsync(DocumentsOf(sizes[0]), MeasureLagAsync,
            sites => MeasureCatchUpAsync(sites, "puts", () => PutAsync(sites.Client)), MeasureSwitchoverAsync);
        foreach (var gigabytes in sizes.Distinct())
            results.AddRange(await WithSitesAsync(DocumentsOf(gigabytes), sites => MeasurePromotionAsync(sites,
                $"write, with {gigabytes * 1000:N0} MB", () => PutAsync(sites.Client), () => PutAsync(sites.Copy))));
        return results;

        Func<LocalCluster, KvClient, Task> DocumentsOf(double gigabytes) => (_, client) =>
            Documents.LoadAsync(client, Enumerable.Range(0, Documents.CountOf(gigabytes)), workspace.Interrupted);
    }

    /// <summary>Measures a standby whose records have a unique and an ordinary index.</summary>
    public async Task<List<TargetResult>> RunIndexedAsync()
    {
        int[] sizes = [Math.Min(SmallRecords, cliffs.Keys), cliffs.Keys];
        var results = await WithSitesAsync(UsersOf(sizes[0]), async sites =>
        {
            using (var follower = Follow(sites)) await CatchUpAsync(sites, follower);
            return await MeasureCatchUpAsync(sites, "indexed inserts", () => InsertAsync(sites));
        });
        foreach (var records in sizes.Distinct())
        {
            var goal = $"indexed insert and query, with {records:N0} records";
            results.AddRange(await WithSitesAsync(UsersOf(records), async sites =>
            {
                using var follower = Follow(sites);
                await CatchUpAsync(sites, follower);
                return await MeasureTakeoverAsync("switchover", goal, SwitchoverOf(sites), () => UseAsync(sites));
            }));
            results.AddRange(await WithSitesAsync(UsersOf(records),
                sites => MeasurePromotionAsync(sites, goal, () => InsertAsync(sites), () => UseAsync(sites))));
        }
        return results;

        Func<LocalCluster, KvClient, Task> UsersOf(int records) => async (primary, client) =>
        {
            await TableOf(primary, client).CreateAsync();
            await Parallel.ForEachAsync(Enumerable.Range(0, records).Chunk(500), workspace.Interrupted,
                async (some, token) => await client.LoadAsync(
                [
                    .. some.Select(_ => NextUser()).OrderBy(user => user.Id, StringComparer.Ordinal)
                        .Select(user => new KvLoadEntry(UserRecord.Prefix + user.Id, user.Json)),
                ], token));
        };

        static KvUserTable TableOf(LocalCluster cluster, KvClient client) => new(cluster, client.Keyspace("default"));

        UserRecord NextUser() => new(Interlocked.Increment(ref _puts));

        ValueTask InsertAsync(Sites sites) => TableOf(sites.Primary, sites.Client).InsertAsync(NextUser());

        async ValueTask UseAsync(Sites sites)
        {
            var (table, user) = (TableOf(sites.Standby, sites.Copy), NextUser());
            await table.InsertAsync(user);
            await table.LookUpAsync(user);
            await table.QueryAsync(KvUserTable.CityIndex, user.City, size: 1);
        }
    }

    /// <summary>
    /// Starts a primary cluster with data, a continuous backup of it and an empty standby cluster. Then runs the
    /// measurements in <paramref name="rows"/> in order.
    /// </summary>
    private async Task<List<TargetResult>> WithSitesAsync(Func<LocalCluster, KvClient, Task> load,
        params Func<Sites, Task<TargetResult>>[] rows)
    {
        List<TargetResult> results = [];
        using (var primary = LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.BasePort))
        {
            await using var client = await primary.ConnectAsync();
            await load(primary, client);
            using var backup = new Background(primary.Kvctl("backup", "run", _location, "--every", "1s"));
            using var standby = LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.SecondPort);
            await using var copy = await standby.ConnectAsync();
            foreach (var row in rows) results.Add(await row(new Sites(primary, client, backup, standby, copy)));
        }
        Directory.Delete(_location, recursive: true);
        return results;
    }

    private async Task<TargetResult> MeasureLagAsync(Sites sites)
    {
        using var follower = Follow(sites);
        await CatchUpAsync(sites, follower);
        var load = LoadDriver.RunOpenAsync(() => PutAsync(sites.Client), PutsPerSecond,
            Task.Delay(_loadTime, workspace.Interrupted));
        List<double> lags = [];
        do lags.Add((DateTimeOffset.UtcNow - (await AppliedAsync(sites.Copy))!.Value).TotalSeconds);
        while (await Task.WhenAny(load, Task.Delay(PollInterval)) != load);
        (await load).RequireSuccess();
        await AwaitAsync(sites, follower, DateTimeOffset.UtcNow);
        var p99 = lags.Order().ElementAt((int)(0.99 * lags.Count));
        return new($"a standby's lag beside {PutsPerSecond:N0} puts per second", $"{p99:N1} s at the p99", null,
            "at most 4 s", p99 <= 4);
    }

    private async Task<TargetResult> MeasureCatchUpAsync(Sites sites, string writes, Func<ValueTask> write)
    {
        var before = _puts;
        var load = await LoadDriver.RunClosedAsync(write, Callers, Task.Delay(_loadTime / 2, workspace.Interrupted));
        var end = DateTimeOffset.UtcNow;
        // Let the backup store the last writes first, so that it does not compete with the standby's catch-up.
        await Task.Delay(TimeSpan.FromSeconds(4), workspace.Interrupted);
        var clock = Stopwatch.StartNew();
        using var follower = Follow(sites);
        await AwaitAsync(sites, follower, end);
        var (rate, primary) = ((_puts - before) / clock.Elapsed.TotalSeconds, load.RequireSuccess().PerSecond);
        return new($"a standby catches up with the {writes} of {Callers} callers",
            $"{rate:N0} against {primary:N0} per second, {rate / primary:N1} times as fast", null, "at least 1",
            rate >= primary);
    }

    private async Task<TargetResult> MeasureSwitchoverAsync(Sites sites)
    {
        using var follower = Follow(sites);
        await AwaitAsync(sites, follower, DateTimeOffset.UtcNow);
        var (switchover, pause) = (Task.Run(SwitchoverOf(sites).Run), Stopwatch.StartNew());
        while (!switchover.IsCompleted && await TryPutAsync(sites.Client)) pause.Restart();
        while (!await TryPutAsync(sites.Copy)) await await Task.WhenAny(switchover, Task.Delay(PollInterval));
        var seconds = pause.Elapsed.TotalSeconds;
        await switchover;
        return new("the pause of writes in a switchover", $"{seconds:N1} s", null, "at most 10 s", seconds <= 10);
    }

    private async Task<TargetResult> MeasurePromotionAsync(Sites sites, string goal, Func<ValueTask> write,
        Func<ValueTask> useStandby)
    {
        using var follower = Follow(sites);
        await CatchUpAsync(sites, follower);
        // Simulate losing the primary under load, so that the promotion has to apply the last seconds of writes.
        (await LoadDriver.RunOpenAsync(write, PutsPerSecond,
            Task.Delay(LastLoadTime, workspace.Interrupted))).RequireSuccess();
        sites.Backup.Kill();
        return await MeasureTakeoverAsync("promotion", goal,
            sites.Standby.Kvctl("standby", "promote", _location, "--yes"), useStandby);
    }

    private static async Task<TargetResult> MeasureTakeoverAsync(string kind, string goal, Command command,
        Func<ValueTask> useStandby)
    {
        var clock = Stopwatch.StartNew();
        command.Run();
        await useStandby();
        var seconds = clock.Elapsed.TotalSeconds;
        return new($"from a {kind} to the first {goal}", $"{seconds:N1} s", null, "at most 5 s", seconds <= 5);
    }

    private Command SwitchoverOf(Sites sites) =>
        sites.Standby.Kvctl("standby", "switchover", _location, "--primary", sites.Primary.Endpoints[0]);

    private Background Follow(Sites sites) => new(sites.Standby.Kvctl("standby", "run", _location));

    /// <summary>
    /// Waits until the standby has applied all writes up to the current time. It does so twice, because after the first
    /// wait the standby still lags by the duration of that wait.
    /// </summary>
    private async Task CatchUpAsync(Sites sites, Background follower)
    {
        await AwaitAsync(sites, follower, DateTimeOffset.UtcNow);
        await AwaitAsync(sites, follower, DateTimeOffset.UtcNow);
    }

    private async Task AwaitAsync(Sites sites, Background follower, DateTimeOffset time)
    {
        while (!(await AppliedAsync(sites.Copy) > time))
        {
            sites.Backup.RequireRunning();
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

    private sealed record Sites(LocalCluster Primary, KvClient Client, Background Backup, LocalCluster Standby,
        KvClient Copy);

    /// <summary>A command that runs until it is disposed.</summary>
    private sealed class Background : IDisposable
    {
        private readonly Command _command;
        private readonly Process _process;
        private readonly Task<string> _errors;

        public Background(Command command)
        {
            (_command, _process) = (command, command.Start());
            // A full pipe would block the command.
            _process.BeginOutputReadLine();
            _errors = _process.StandardError.ReadToEndAsync();
        }

        public void RequireRunning()
        {
            if (_process.HasExited) throw new BenchException($"{_command} failed: {_errors.Result}");
        }

        public void Kill()
        {
            _process.Kill();
            _process.WaitForExit();
        }

        public void Dispose()
        {
            Kill();
            _process.Dispose();
        }
    }
}
