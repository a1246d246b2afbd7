using System.Diagnostics;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Tests;

namespace KvStore.Cli.Tests.PrefixUpdates;

/// <summary>Updates that are not idempotent run beside writers, and are killed, duplicated or moved.</summary>
public sealed class PrefixUpdateKillTests(MovingRangeNode node) : IClassFixture<MovingRangeNode>
{
    private const string Append = """[{"op":"add","path":"/log/-","value":"x"}]""";

    /// <summary>An application's increment, which differs from any plausible number of increments by kvctl.</summary>
    private const int ApplicationStep = 1000;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, TestSize.Of(6, 200))];

    public static TheoryData<int> ProcessSeeds => [.. Enumerable.Range(1001, TestSize.Of(1, 20))];

    private KvClient Client => node.Cluster.Client;

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Category", "Long")]
    public Task Interrupted_and_concurrent_runs_update_each_record_once(int seed) =>
        KillAndResumeAsync(seed, kills: 8, (arguments, killed) => Task.WhenAll(
            Enumerable.Range(0, 1 + seed % 3).Select(_ => RunUntilInterruptedAsync(arguments, killed))));

    [Theory]
    [MemberData(nameof(ProcessSeeds))]
    [Trait("Category", "Long")]
    public Task Killed_processes_update_each_record_once(int seed) =>
        KillAndResumeAsync(seed, kills: 3, RunUntilKilledAsync);

    [Fact]
    public async Task Splits_and_moves_of_the_records_and_of_the_progress_change_no_result()
    {
        var keys = await FillAsync("moving/", 60, """{"log":[]}""");
        await CreateIndexAsync("moving/");
        await Client.Cluster.SpreadPrefixAsync("moving/");

        var (moving, rounds) = (MoveAsync(), 0);
        for (var isLast = false; !isLast; rounds++)
        {
            isLast = moving.IsCompleted;
            var run = await RunAsync(["update", "patch", "--prefix", "moving/", Append, "--batch-size", "7",
                "--progress-key", $"moving/~{rounds}"]);
            Assert.Equal((0, "60 changed, 0 unchanged, 0 failed\n", ""), (run.ExitCode, run.Output, run.Error));
        }

        await moving;
        foreach (var key in keys)
            Assert.Equal(rounds, JsonNode.Parse((await Client.GetStringAsync(key))!)!["log"]!.AsArray().Count);
        Assert.Equal(0, (await RunAsync(["index", "verify", "moving/", "log"])).ExitCode);

        async Task MoveAsync()
        {
            await node.SplitAsync(keys[30]);
            await node.MoveAsync(keys[0]);
            await node.MoveAsync(keys[30]);
        }
    }

    private async Task KillAndResumeAsync(int seed, int kills, Func<string[], CancellationToken, Task> runAsync)
    {
        var (random, prefix, isJson) = (new Random(seed), $"kill{seed}/", seed % 2 == 1);
        var keys = await FillAsync(prefix, random.Next(60, 150), isJson ? """{"log":[],"writes":0}""" : "0");
        if (isJson) await CreateIndexAsync(prefix);

        // The progress lies among the records, in their group, or in another group.
        var progress = ((string[])[$"{prefix}050-progress", $"kill{seed}", $"zone/{seed}"])[random.Next(3)];
        string[] arguments =
        [
            "update", isJson ? "patch" : "incr", "--prefix", prefix, isJson ? Append : "1",
            "--progress-key", progress, "--batch-size", $"{random.Next(1, 6)}",
        ];

        using var finished = new CancellationTokenSource();
        var writing = WriteAsync(keys, isJson, new Random(random.Next()), finished.Token);
        for (var kill = 0; kill < kills; kill++)
        {
            using var killed = new CancellationTokenSource();
            var (lastCommit, moreCalls) = (await CommitsAsync() + (ulong)random.Next(4), random.Next(4));
            var running = runAsync(arguments, killed.Token);

            // The calls are the clock that determines the moment of the kill.
            var commits = 0UL;
            while (!running.IsCompleted && (commits < lastCommit || moreCalls-- > 0)) commits = await CommitsAsync();
            await killed.CancelAsync();
            await running;
        }

        Assert.Equal(0, (await RunAsync(arguments)).ExitCode);
        Assert.Contains("already finished", (await RunAsync(arguments)).Error, StringComparison.Ordinal);
        await finished.CancelAsync();
        foreach (var (key, writes) in keys.Zip(await writing))
        {
            var expected = writes is null ? null
                : isJson ? $$"""{"log":["x"],"writes":{{writes}}}""" : $"{writes * ApplicationStep + 1}";
            Assert.Equal((key, expected), (key, await Client.GetStringAsync(key)));
        }

        async Task<ulong> CommitsAsync() => (await Client.GetAsync(progress))?.Version ?? 0;
    }

    /// <returns>The number of writes to each key, or null for a key that was deleted.</returns>
    private async Task<int?[]> WriteAsync(string[] keys, bool isJson, Random random, CancellationToken finished)
    {
        var writes = Array.ConvertAll(keys, _ => (int?)0);
        while (!finished.IsCancellationRequested)
        {
            var index = random.Next(keys.Length);
            if (writes[index] is null) continue;

            if (index % 4 == 0 && random.Next(4) == 0)
            {
                await Client.DeleteAsync(keys[index], cancellationToken: CancellationToken.None);
                writes[index] = null;
                continue;
            }

            writes[index]++;
            var update = isJson
                ? KvUpdate.JsonMergePatch($$"""{"writes":{{writes[index]}}}""") : KvUpdate.Increment(ApplicationStep);
            await Client.UpdateAsync(keys[index], update, cancellationToken: CancellationToken.None);
        }

        return writes;
    }

    private async Task<string[]> FillAsync(string prefix, int count, string value)
    {
        string[] keys = [.. Enumerable.Range(0, count).Select(number => $"{prefix}{number:D3}")];
        await Client.LoadAsync([.. keys.Select(key => new KvLoadEntry(key, value))]);
        return keys;
    }

    private async Task CreateIndexAsync(string prefix) =>
        Assert.Equal(0, (await RunAsync(["index", "create", prefix, "log", "--field", "/log:text[]"])).ExitCode);

    private Task<CliRun> RunAsync(string[] arguments, CancellationToken interrupted = default) =>
        CliRun.OfBytesAsync([.. arguments, "--timeout", "60s"], node.Cluster.ConnectionString, [], null, interrupted);

    /// <summary>An interrupted run cleans nothing up, and abandons its commit as a killed process does.</summary>
    private async Task RunUntilInterruptedAsync(string[] arguments, CancellationToken killed)
    {
        var run = await RunAsync(arguments, killed);
        Assert.True(run.ExitCode == 0 || run.Error.EndsWith("interrupted\n", StringComparison.Ordinal), run.Error);
    }

    private async Task RunUntilKilledAsync(string[] arguments, CancellationToken killed)
    {
        // In this directory, kvctl needs the tests' list of dependencies.
        var tests = Path.Combine(AppContext.BaseDirectory, "KvStore.Cli.Tests");
        string[] command =
        [
            "exec", "--runtimeconfig", $"{tests}.runtimeconfig.json", "--depsfile", $"{tests}.deps.json",
            Path.Combine(AppContext.BaseDirectory, "kvctl.dll"), .. arguments,
            "--timeout", "60s", "--endpoints", node.Cluster.ConnectionString,
        ];
        using var process = Process.Start(
            new ProcessStartInfo("dotnet", command) { RedirectStandardOutput = true, RedirectStandardError = true })!;

        await using (killed.Register(process.Kill)) await process.WaitForExitAsync(CancellationToken.None);
        Assert.True(killed.IsCancellationRequested || process.ExitCode == 0,
            await process.StandardError.ReadToEndAsync(CancellationToken.None));
    }
}
