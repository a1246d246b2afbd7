using System.Text.Json;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>
/// Tests copying the data of three real nodes while clients transfer money between accounts in all ranges.
/// </summary>
public sealed class BankBackupTests : IDisposable
{
    private const int Balance = 100;

    private static readonly string[] Accounts = [.. "ahou".SelectMany(_ => "123", (range, n) => $"{range}/{n}")];

    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-bank-").FullName;
    private long _transfers;

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_export_and_every_restore_has_the_exact_total()
    {
        await using var cluster = await KvTestCluster.StartAsync(nodes: 3);
        var client = cluster.Client;
        foreach (var account in Accounts) await client.PutAsync(account, $"{Balance}");
        using var stop = new CancellationTokenSource();
        using var log = new KvBackupStore(Path.Combine(_home, "log"));
        var restorable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var saving = log.RunContinuousBackupAsync(client,
            new() { Interval = TimeSpan.FromSeconds(1), OnRestorable = _ => restorable.TrySetResult() }, stop.Token);
        var tellers = Task.WhenAll(Enumerable.Range(0, 2).Select(seed => TransferAsync(client, seed, stop.Token)));

        var backups = new List<string>();
        for (var round = 0; round < 3; round++)
        {
            var before = Interlocked.Read(ref _transfers);
            await Patiently.UntilAsync(() => Interlocked.Read(ref _transfers) > before + 5, "money has moved");
            if (round == 1) await cluster.Nodes[0].KillAsync();
            var lines = (await KvctlAsync("export", "--all-keyspaces")).Split('\n');
            AssertTotal(lines.Select(line => JsonSerializer.Deserialize<JsonElement>(line).GetProperty("value")
                .GetString()!));
            backups.Add(await KvctlAsync("backup", "create", Path.Combine(_home, "full")));
        }
        await await Task.WhenAny(restorable.Task, saving).WaitAsync(Patiently.Limit);
        await Patiently.UntilAsync(
            async () => await log.ListRecoveryWindowsAsync() is [var only] && only.Until > only.From,
            "two seconds are restorable");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => saving);
        await tellers;

        var window = Assert.Single(await log.ListRecoveryWindowsAsync());
        string[][] sources =
        [
            .. backups.Select(backup => (string[])[backup]), [Path.Combine(_home, "log")],
            [Path.Combine(_home, "log"), "--at", $"{window.From:O}"],
            [Path.Combine(_home, "log"), "--at", $"{window.Until:O}"],
        ];
        foreach (var (i, source) in sources.Index())
        {
            await KvctlAsync(["restore", .. source, "--prefix", "", "--into", "etcd", "--as", $"{i}/"]);
            AssertTotal((await client.Keyspace("etcd").ScanAsync($"{i}/").ToListAsync()).Select(e => e.ValueText));
        }

        async Task<string> KvctlAsync(params string[] arguments)
        {
            var run = await CliRun.OfAsync([.. arguments, "--timeout", "60s"], cluster.ConnectionString);
            Assert.True(run.ExitCode == 0, run.Error);
            return run.Output.TrimEnd('\n');
        }
    }

    private static void AssertTotal(IEnumerable<string> values)
    {
        var balances = values.Select(value => int.Parse(value, null)).ToList();
        Assert.Equal((Accounts.Length, Accounts.Length * Balance), (balances.Count, balances.Sum()));
    }

    private async Task TransferAsync(KvClient client, int seed, CancellationToken stop)
    {
        for (var random = new Random(seed); !stop.IsCancellationRequested; Interlocked.Increment(ref _transfers))
        {
            var (pair, amount) = (random.GetItems(Accounts, 2), random.Next(1, 30));
            await client.RunAsync(async transaction =>
            {
                await transaction.IncrementAsync(pair[0], -amount);
                await transaction.IncrementAsync(pair[1], amount);
            }, CancellationToken.None);
        }
    }
}
