using System.Security.Cryptography;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using KvStore.Backup;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>The public API of KvStore.Backup, as an application with an embedded node uses it.</summary>
public sealed class BackupLibraryTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-library-").FullName;

    private string Backups => Path.Combine(_home, "backups");

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task A_client_with_a_prefix_is_refused()
    {
        await using var client = await node.ConnectAsync();
        using var store = new KvBackupStore(Backups);
        await Assert.ThrowsAsync<ArgumentException>(() => store.CreateBackupAsync(client.WithPrefix("app/")));
        await Assert.ThrowsAsync<ArgumentException>(() => store.RestoreAsync(client.WithPrefix("app/")));
    }

    [Fact]
    public async Task A_range_of_several_files_is_backed_up_resumed_listed_verified_pruned_and_restored()
    {
        await using var client = await node.ConnectAsync();
        using var store = new KvBackupStore(Backups, new() { EncryptionKey = RandomNumberGenerator.GetBytes(32) });
        var first = await store.CreateBackupAsync(client);
        var values = Enumerable.Range(0, 20).Select(_ => RandomNumberGenerator.GetBytes(1_000_000)).ToList();
        for (var i = values.Count - 1; i >= 0; i--) await client.PutAsync($"blob/{i:00}", values[i]);
        await client.PutAsync("text", "\"é\u2028😀\0\n");
        await Assert.ThrowsAsync<IOException>(() =>
            store.CreateBackupAsync(client, new() { Parallelism = 1, Progress = new FailureAfter(18_000_000) }));
        var progress = JsonNode.Parse(await File.ReadAllTextAsync(
            Directory.GetFiles(Backups, "unfinished.json", SearchOption.AllDirectories).Single()))!["manifest"]!;
        var second = await store.CreateBackupAsync(client,
            new() { Parallelism = 4, Progress = new FailureAfter(5_000_000) });

        // The progress manifest must list a file that is not in key order under "unordered_files". Release 0.4.0 reads
        // "files", and would wrongly resume the backup after the last key of such a file.
        Assert.DoesNotContain(progress["files"]!.AsArray(), file => (ulong)file!["range"]! != 0);
        Assert.Single(progress["unordered_files"]!.AsArray());
        Assert.Equal([first.Name, second.Name], (await store.ListBackupsAsync()).Select(backup => backup.Name));
        Assert.Equal(second.Path, (await store.VerifyAsync()).Path);
        Assert.Equal([first.Name], await store.PruneAsync(new() { KeepCount = 1 }));
        var result = await store.RestoreAsync(client, new() { Prefix = new("") { TargetKeyspace = "etcd" } });
        Assert.Equal(second.Name, result.Backup.Name);
        var restored = client.Keyspace("etcd");
        Assert.Equal(await client.CountAsync(KvRange.All), result.Keys);
        for (var i = 0; i < values.Count; i++)
            Assert.True((await restored.GetAsync($"blob/{i:00}"))!.Value.Value.Span.SequenceEqual(values[i]));
        Assert.Equal("\"é\u2028😀\0\n", (await restored.GetAsync("text"))!.Value.ValueText);
    }

    [Fact]
    public async Task A_continuous_backup_recovers_when_its_directory_is_moved()
    {
        await using var client = await node.ConnectAsync();
        await client.Keyspace("system").PutAsync("moved/1", "1");
        using var store = new KvBackupStore(Backups);
        using var stop = new CancellationTokenSource(Patiently.Limit);
        var restorable = Channel.CreateUnbounded<DateTimeOffset>();
        var gone = Path.Combine(_home, "gone");
        var run = store.RunContinuousBackupAsync(client, new()
        {
            Interval = TimeSpan.FromSeconds(0.1), FullBackup = new() { Keyspaces = ["system"] },
            // The callback runs between two steps of the backup, so the directory is always moved at the same point.
            OnRestorable = from =>
            {
                if (Directory.Exists(gone)) restorable.Writer.TryWrite(from);
                else Directory.Move(Backups, gone);
            },
        }, stop.Token);
        var from = await restorable.Reader.ReadAsync(stop.Token);

        var locked = await Assert.ThrowsAsync<KvBackupException>(() => store.RunContinuousBackupAsync(client));
        Assert.Contains(Path.Combine(Backups, "log"), locked.Message, StringComparison.Ordinal);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
        Assert.Equal(from, Assert.Single(await store.ListRecoveryWindowsAsync()).From);
        var result = await store.RestoreAsync(client,
            new() { RecoveryPoint = from, Prefix = new("moved/") { Keyspace = "system", TargetPrefix = "back/" } });
        Assert.Equal((1, from), (result.Keys, result.RecoveryPoint));
        await store.StopContinuousBackupAsync(client);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_full_backup_fails_if_its_files_disappear_while_it_runs()
    {
        await using var client = await node.ConnectAsync();
        await client.PutAsync("a", "1");
        await client.PutAsync("z", "1");
        using var store = new KvBackupStore(Backups);
        var options = new KvBackupOptions { Parallelism = 1, Progress = new FileDeleter(Backups) };
        var error = await Assert.ThrowsAsync<KvBackupException>(() => store.CreateBackupAsync(client, options));
        Assert.Contains("was moved or deleted", error.Message, StringComparison.Ordinal);
        Assert.Equal((await store.CreateBackupAsync(client)).Path, (await store.VerifyAsync()).Path);
    }

    private sealed class FailureAfter(long bytes) : IProgress<KvBackupProgress>
    {
        public void Report(KvBackupProgress value)
        {
            if (value.Bytes > bytes) throw new IOException($"the backup has read more than {bytes} bytes");
        }
    }

    private sealed class FileDeleter(string location) : IProgress<KvBackupProgress>
    {
        public void Report(KvBackupProgress value) =>
            Array.ForEach(Directory.GetFiles(location, "*.zst", SearchOption.AllDirectories), File.Delete);
    }
}
