using KvStore.Backup;
using KvStore.Cli.Exchange;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>Backups of a real node whose ranges are split, moved and merged.</summary>
public sealed class MovingRangeBackupTests(MovingRangeNode node) : IClassFixture<MovingRangeNode>, IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-moving-").FullName;
    private readonly KvClient _client = node.Cluster.Client;

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    [Trait("Category", "Long")]
    public async Task One_log_restores_the_state_after_each_split_move_and_merge()
    {
        using var store = new KvBackupStore(_home);
        await using var backupClient = node.Cluster.CreateClient();
        var states = new List<(DateTimeOffset At, List<string> Entries)>();
        await WriteAsync("a", round: 0);

        await WhileSavingAsync(async () =>
        {
            await node.SplitAsync("a4");
            await WriteAsync("a", round: 1);
            await node.MoveAsync("a0");
            await WriteAsync("a", round: 2);
            await RecordAsync();
        });
        await WriteAsync("a", round: 3);
        await node.SplitAsync("a2");
        await _client.PutAsync("a1", "while the backup is stopped");
        await WhileSavingAsync(async () =>
        {
            await RecordAsync();
            await store.CreateBackupAsync(backupClient);
            await node.MoveAsync("a4", (await node.RangeOfAsync("a2")).Group);
            await Patiently.UntilAsync(TryMergeAsync, "the backup has saved the history of both ranges");
            await WriteAsync("a", round: 4);
            await RecordAsync();
        });

        await store.VerifyAsync();
        Assert.Single(await store.ListRecoveryWindowsAsync());
        foreach (var (i, (at, entries)) in states.Index())
        {
            var into = new KvRestorePrefix("a") { TargetKeyspace = "etcd", TargetPrefix = $"{i}/a" };
            await store.RestoreAsync(_client, new() { RecoveryPoint = at, Prefix = into });
            Assert.Equal(entries.Select(entry => $"{i}/{entry}"), await ReadAsync(_client.Keyspace("etcd"), $"{i}/"));
        }
        await using var other = await KvTestCluster.StartAsync();
        await other.Client.Cluster.SplitRangeAsync("a6");
        await store.RestoreAsync(other.Client);
        Assert.Equal(states[^1].Entries, await ReadAsync(other.Client, "a"));
        await store.StopContinuousBackupAsync(_client);

        async Task WhileSavingAsync(Func<Task> steps)
        {
            using var stop = new CancellationTokenSource();
            var restorable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            var saving = store.RunContinuousBackupAsync(backupClient,
                new() { Interval = TimeSpan.FromSeconds(0.25), OnRestorable = _ => restorable.TrySetResult() },
                stop.Token);
            await await Task.WhenAny(restorable.Task, saving).WaitAsync(Patiently.Limit);
            await await Task.WhenAny(steps(), saving);
            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => saving);
        }

        async Task RecordAsync()
        {
            var at = DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1);
            states.Add((at, await ReadAsync(_client, "a")));
            await Patiently.UntilAsync(
                async () => (await store.ListRecoveryWindowsAsync()).Any(window => window.Until >= at),
                "the state is restorable");
        }

        async Task<bool> TryMergeAsync()
        {
            var (lower, upper) = (await node.RangeOfAsync("a2"), await node.RangeOfAsync("a4"));
            var refusal = await Record.ExceptionAsync(
                () => _client.Cluster.MergeRangesAsync(lower.Id, upper.Id, KvMergeMode.DiscardHistory));
            if (refusal is null) return true;
            Assert.Contains("has not saved all history", refusal.Message, StringComparison.Ordinal);
            return false;
        }
    }

    [Fact]
    public async Task A_full_backup_is_complete_if_a_range_is_split_before_it_is_read()
    {
        await WriteAsync("u", round: 0);
        var expected = await ReadAsync(_client, "u");
        using var store = new KvBackupStore(_home);
        await using var backupClient = node.Cluster.CreateClient();
        await _client.PutAsync("h", "an earlier range, which reports progress");
        var split = new FirstReport(() => Task.Run(async () =>
        {
            await node.SplitAsync("u4");
            await WriteAsync("u", round: 1);
        }).Wait());

        await store.CreateBackupAsync(backupClient, new() { Parallelism = 1, Progress = split });

        Assert.NotEqual(expected, await ReadAsync(_client, "u"));
        await store.RestoreAsync(_client, new() { Prefix = new("u") { TargetKeyspace = "etcd" } });
        Assert.Equal(expected, await ReadAsync(_client.Keyspace("etcd"), "u"));
    }

    [Fact]
    public async Task An_export_is_complete_if_ranges_are_split_after_its_map_was_read_and_move_while_it_runs()
    {
        await WriteAsync("j", round: 0);
        var (expected, exported) = (await ReadAsync(_client, "j"), new List<string>());
        await using var exportClient = node.Cluster.CreateClient();
        await exportClient.Cluster.MapAsync();
        await node.SplitAsync("j2");

        await new ExportReader(exportClient, TextWriter.Null).ReadAsync(new(["default"], KvRange.Prefix("j")),
            (_, entry) =>
            {
                if (exported.Count == 0) Task.Run(SplitAndMoveAsync).GetAwaiter().GetResult();
                exported.Add($"{entry.KeyText}={entry.ValueText}");
            }, default);

        Assert.Equal(expected, exported);

        async Task SplitAndMoveAsync()
        {
            await node.SplitAsync("j4");
            await node.MoveAsync("j2");
            await WriteAsync("j", round: 1);
        }
    }

    [Fact]
    public async Task A_hold_that_cannot_follow_prevents_a_split()
    {
        await _client.Cluster.History.BeginAsync(await node.RangeOfAsync("o"), new KvHistoryHold("earlier", 1, 1));

        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => node.SplitAsync("o4"));

        Assert.Contains("'earlier' cannot follow", refusal.Message, StringComparison.Ordinal);
        Assert.True(await _client.Cluster.History.ReleaseAsync("earlier"));
        await node.SplitAsync("o4");
    }

    private static async Task<List<string>> ReadAsync(IKvOperations keys, string prefix) =>
        await keys.ScanAsync(prefix).Select(entry => $"{entry.KeyText}={entry.ValueText}").ToListAsync();

    /// <summary>
    /// Writes every second key of the prefix and deletes one key. After a split, each of the new ranges therefore has
    /// revisions in which none of its keys was written.
    /// </summary>
    private async Task WriteAsync(string prefix, int round)
    {
        foreach (var n in (int[])[0, 6, 2, 4]) await _client.PutAsync($"{prefix}{n + round % 2}", $"{round}");
        await _client.DeleteAsync($"{prefix}{7 - round}");
    }

    private sealed class FirstReport(Action action) : IProgress<KvBackupProgress>
    {
        private bool _hasRun;

        public void Report(KvBackupProgress value)
        {
            if (!Interlocked.Exchange(ref _hasRun, true)) action();
        }
    }
}
