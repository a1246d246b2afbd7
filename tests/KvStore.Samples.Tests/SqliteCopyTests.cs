using System.Diagnostics;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Testing;
using KvStore.Tests;
using Samples;

namespace KvStore.Samples.Tests;

/// <summary>Runs the sample as a process of its own, beside a real node and its continuous backup.</summary>
public sealed class SqliteCopyTests : IAsyncLifetime, IDisposable
{
    private const string Prefix = "bank-";
    private const int Accounts = 3000, AccountsPerWrite = 100;

    private static readonly TimeSpan HangLimit = TimeSpan.FromMinutes(5);

    private readonly string _folder = Directory.CreateTempSubdirectory("kvstore-sqlite-").FullName;
    private readonly CancellationTokenSource _stop = new();
    private readonly Random _random = new(1);
    private KvTestCluster _node = null!;
    private KvBackupStore _store = null!;
    private Task _backup = Task.CompletedTask;
    private long _events = Accounts;

    private string Location => Path.Combine(_folder, "backups");

    private string Database => Path.Combine(_folder, "copy.db");

    public async Task InitializeAsync()
    {
        _node = await KvTestCluster.StartAsync();
        foreach (var accounts in Enumerable.Range(0, Accounts).Chunk(AccountsPerWrite))
            await CommitAsync(accounts.Select(account => KvOperation.Put(KeyOf(account), "0")));
        await _node.Client.Cluster.SplitRangeAsync($"{Prefix}1/");

        var restorable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var options = new KvContinuousBackupOptions
        {
            Interval = TimeSpan.FromSeconds(0.5),
            OnRestorable = _ => restorable.TrySetResult(),
        };
        _store = new KvBackupStore(Location);
        _backup = _store.RunContinuousBackupAsync(_node.Client, options, _stop.Token);
        await await Task.WhenAny(restorable.Task, _backup).WaitAsync(HangLimit);
    }

    public async Task DisposeAsync()
    {
        await _stop.CancelAsync();
        await _backup.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _node.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    public void Dispose()
    {
        _store.Dispose();
        _stop.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_copy_survives_kills_at_random_moments_and_applies_each_change_once()
    {
        for (var round = 0; round < TestSize.Of(quick: 4, full: 60); round++)
        {
            for (var transfers = _random.Next(1, 25); transfers > 0; transfers--) await TransferAsync();

            // The stored state takes four batches, so the first process is killed while it loads them.
            await RunAndKillAsync(batches: round == 0 ? 1 : _random.Next(1, 6), transfers: _random.Next(round + 1));

            using var killed = new SqliteCopy(Database);
            Assert.Equal(killed.Position is null ? 0L : Accounts, killed.Execute("SELECT count(*) FROM entries"));
            Assert.Equal(0.0, killed.Execute("SELECT total(CAST(value AS INTEGER)) FROM entries"));
        }

        var writtenAt = DateTimeOffset.UtcNow;
        await _store.ReadChangeFeedAsync(new() { Prefix = Prefix, Follow = true })
            .FirstAsync(batch => batch.Checkpoint?.Time > writtenAt).AsTask().WaitAsync(HangLimit);
        using var copy = new SqliteCopy(Database);
        await copy.SyncAsync(_store, new() { Prefix = Prefix }, TextWriter.Null);

        await AssertEqualToClusterAsync(copy);
        Assert.Equal(_events, copy.Execute("SELECT events FROM feed"));

        // A position that cannot be continued makes the sample replace its content.
        var lost = copy.Position!.ToString();
        copy.Execute("INSERT INTO entries VALUES (x'00', x'00')");
        await ReplaceBackupAsync();
        await copy.SyncAsync(_store, new() { Prefix = Prefix }, TextWriter.Null);

        await AssertEqualToClusterAsync(copy);
        Assert.NotEqual(lost, copy.Position.ToString());
    }

    [Fact]
    public async Task A_process_commits_nothing_after_another_has_moved_the_position()
    {
        using var copy = new SqliteCopy(Database);
        using var rival = new RivalAtEachLine(copy);

        await Assert.ThrowsAsync<InvalidOperationException>(
            () => copy.SyncAsync(_store, new() { Prefix = Prefix }, rival));

        Assert.Equal(0L, copy.Execute("SELECT count(*) FROM entries"));
    }

    private static string KeyOf(int account) => $"{Prefix}{account % 2}/{account}";

    private async Task CommitAsync(IEnumerable<KvOperation> operations) =>
        await _node.Client.Transaction().Then([.. operations]).CommitAsync();

    /// <summary>Moves one unit from each of many accounts of one range to as many of the other.</summary>
    private Task TransferAsync()
    {
        var first = _random.Next(Accounts - AccountsPerWrite);
        _events += AccountsPerWrite;
        return CommitAsync(Enumerable.Range(first, AccountsPerWrite)
            .Select(account => KvOperation.Increment(KeyOf(account), account % 2 == 0 ? -1 : 1)));
    }

    /// <summary>Kills the sample after it has logged some batches, and has run on during some transfers.</summary>
    private async Task RunAndKillAsync(int batches, int transfers)
    {
        var program = Path.Combine(AppContext.BaseDirectory, "SqliteCopy.dll");
        using var process = Process.Start(
            new ProcessStartInfo("dotnet", [program, Location, Prefix, Database]) { RedirectStandardOutput = true })!;
        try
        {
            for (var i = 0; i < batches; i++)
                Assert.StartsWith("applied", await process.StandardOutput.ReadLineAsync().WaitAsync(HangLimit),
                    StringComparison.Ordinal);
            for (var i = 0; i < transfers; i++) await TransferAsync();
        }
        finally
        {
            process.Kill();
            await process.WaitForExitAsync();
        }
    }

    private async Task AssertEqualToClusterAsync(SqliteCopy copy)
    {
        var expected = await _node.Client.ScanAsync(KvRange.Prefix(Prefix))
            .Select(entry => $"{entry.KeyText}={entry.ValueText}").ToListAsync();

        Assert.Equal(string.Join(' ', expected),
            copy.Execute("SELECT group_concat(key || '=' || value, ' ') FROM (SELECT * FROM entries ORDER BY key)"));
    }

    private async Task ReplaceBackupAsync()
    {
        await _stop.CancelAsync();
        await _backup.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Directory.Delete(Location, recursive: true);

        using var restorable = new CancellationTokenSource();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _store.RunContinuousBackupAsync(_node.Client,
            new() { Interval = TimeSpan.FromSeconds(0.5), OnRestorable = _ => restorable.Cancel() }, restorable.Token));
    }

    private sealed class RivalAtEachLine(SqliteCopy copy) : StringWriter
    {
        public override Task WriteLineAsync(string? value) =>
            Task.FromResult(copy.Execute("UPDATE feed SET position = 'of the rival'"));
    }
}
