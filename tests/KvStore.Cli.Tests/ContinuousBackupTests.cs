using System.Security.Cryptography;
using System.Text;
using KvStore.Backup.Clusters;
using KvStore.Backup.Continuous;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>A continuous backup of a real node into a real folder: its files, its metrics, and bad input.</summary>
public sealed class ContinuousBackupTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-run-").FullName;

    private string Backups => Path.Combine(_home, "backups");

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_flipped_or_cut_byte_in_any_file_is_named_before_anything_is_changed(bool encrypted)
    {
        string[] key = encrypted ? ["--key-file", NewKey()] : [];
        await using var client = await node.ConnectAsync();
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        await client.PutAsync("kind/1", "1", new KvWriteOptions { Lease = lease });
        await SaveAsync(client, key, async () => await client.PutAsync("kind/2", "2"));
        string[] restore = ["restore", Backups, "--prefix", "kind/", "--as", $"{encrypted}/", .. key];
        var files = Directory.GetFiles(Backups, "*", SearchOption.AllDirectories)
            .Where(file => !file.Contains(BackupFormatMarker.LogName, StringComparison.Ordinal)).ToList();
        Assert.Superset(
            new HashSet<string?> { "manifest.json", "leases.jsonl.zst", "000001.jsonl.zst", "0000000001.json" },
            files.Select(Path.GetFileName).ToHashSet());
        foreach (var file in files)
        {
            var bytes = await File.ReadAllBytesAsync(file);
            foreach (var corrupt in (byte[][])[Flipped(bytes, 0), Flipped(bytes, bytes.Length / 2),
                Flipped(bytes, bytes.Length - 3), bytes[..^1], []])
            {
                await File.WriteAllBytesAsync(file, corrupt);
                await RefusedAsync(1, $"{file} is corrupt", restore);
                await RefusedAsync(1, $"{file} is corrupt", ["backup", "verify", Backups, .. key]);
            }
            await File.WriteAllBytesAsync(file, bytes);
        }
        Assert.Equal(0, await client.CountAsync($"{encrypted}/"));
        Assert.Equal("2\n", (await RunAsync(restore)).Output);
    }

    [Fact]
    public async Task A_revision_of_several_pages_is_saved_whole()
    {
        await using var client = await node.ConnectAsync();
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1), new() { NearKey = "page/" });
        await Task.WhenAll(Enumerable.Range(0, 700).Select(async i =>
            await client.PutAsync($"page/{i,4000}", "", new KvWriteOptions { Lease = lease })));
        var segment = await SaveAsync(client, [], async () =>
        {
            await client.Leases.RevokeAsync(lease);
            await client.PutAsync("page/", new byte[] { 0xFF });
        });
        Assert.Equal(701, segment.File.Keys);
        Assert.Equal("1\n", (await RunAsync("restore", Backups, "--prefix", "page/", "--as", "was/")).Output);
        Assert.Equal([0xFF], (await client.GetAsync("was/"))!.Value.Value.Span.ToArray());
    }

    [Fact]
    public async Task Long_keys_of_an_etcd_keyspace_are_saved_between_short_ones()
    {
        await using var client = await node.ConnectAsync();
        var etcd = client.Keyspace("etcd");
        string[] keys = ["a", new('b', 70_000), "c", new('d', 70_000), "e"];
        await SaveAsync(client, [], async () =>
        {
            foreach (var key in keys) await etcd.PutAsync($"long/{key}", key);
        });
        var run = await RunAsync("restore", Backups, "--keyspace", "etcd", "--prefix", "long/", "--as", "was/");
        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Equal(keys.Select(key => ($"was/{key}", key)),
            await etcd.ScanAsync("was/").Select(entry => (entry.KeyText, entry.ValueText)).ToListAsync());
        await etcd.DeleteAsync(KvRange.All);
    }

    [Fact]
    public async Task The_nodes_tell_of_it_until_it_is_stopped()
    {
        await using var client = await node.ConnectAsync();
        var segment = await SaveAsync(client, [], () => Task.CompletedTask);
        using var http = new HttpClient();
        var metrics = new Uri($"http://{node.Options.HttpAddress}/metrics");
        Assert.Contains($"kvstore_backup_history_lost{{backup=\"{segment.Name}\",range=\"1\"}} 0",
            await http.GetStringAsync(metrics), StringComparison.Ordinal);
        Assert.Equal(0, (await RunAsync("backup", "stop", Backups)).ExitCode);
        Assert.DoesNotContain(segment.Name, await http.GetStringAsync(metrics), StringComparison.Ordinal);
        await RefusedAsync(3, "has no retention hold", "backup", "stop", "--name", segment.Name);
    }

    [Fact]
    public async Task What_does_not_fit_the_log_is_refused()
    {
        await using var client = await node.ConnectAsync();
        string[] key = ["--key-file", NewKey()];
        await SaveAsync(client, key, () => Task.CompletedTask);
        string[] run = ["backup", "run", Backups];
        foreach (var command in (string[][])[run, ["restore", Backups]])
        {
            await RefusedAsync(2, "is encrypted: provide its encryption key", command);
            await RefusedAsync(2, "is encrypted with another key", [.. command, "--key-file", NewKey()]);
        }
        await RefusedAsync(2, "covers the keyspaces default,etcd,system", [.. run, .. key, "--keyspaces", "etcd"]);
        await RefusedAsync(3, "there is no keyspace 'none'", [.. run, .. key, "--keyspaces", "none"]);
        await RefusedAsync(3, "not cover 2001-01-01T00:00:00Z", "restore", Backups, "--at",
            "2001-01-01T01:00:00+01:00");
        await RefusedAsync(3, "has no users", ["restore", Backups, .. key, "--users", "only"]);
        using (var storage = new DirectoryStorage(Backups))
        await using (await storage.LockAsync(LogFolder.Parent, default))
            await RefusedAsync(1, "another kvctl or application is writing", [.. run, .. key]);

        const string Newer = """{"format":99}""";
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Newer)));
        foreach (var name in (string[])["manifest.json", "0000000001.json"])
        {
            var file = Directory.GetFiles(Backups, name, SearchOption.AllDirectories).Single();
            var original = await File.ReadAllBytesAsync(file);
            await File.WriteAllTextAsync(file, $$"""{"manifest":{{Newer}},"sha256":"{{hash}}"}""");
            await RefusedAsync(1, $"{file} has backup format 99", ["restore", Backups, .. key]);
            await RefusedAsync(1, $"{file} has backup format 99", "backup", "prune", Backups, "--keep", "1");
            await File.WriteAllBytesAsync(file, original);
        }
    }

    [Theory]
    [InlineData("restore b --at 2026-12-20T14:05:00", "is not a valid RFC 3339 time")]
    [InlineData("restore b --prefix a --users only", "restores no users")]
    [InlineData("restore b --users some", "'without'")]
    [InlineData("backup run b --every 0s", "--every: '0s' is not a valid duration")]
    [InlineData("backup run b --keep-for 7", "--keep-for: '7' is not a valid duration")]
    [InlineData("backup run b --rate -1", "must not be negative")]
    [InlineData("backup create b --parallel 0", "must be between 1 and 64")]
    [InlineData("backup stop", "either DIR or --name")]
    [InlineData("backup stop --name a/b", "letters, digits")]
    [InlineData("backup prune b", "specify what to keep")]
    public Task Wrong_usage_is_explained(string command, string error) => RefusedAsync(2, error, command.Split(' '));

    private static byte[] Flipped(byte[] bytes, int place) =>
        [.. bytes[..place], (byte)(bytes[place] ^ 1), .. bytes[(place + 1)..]];

    /// <summary>Begins a log, takes a full backup, and saves what is written after that in one segment.</summary>
    private async Task<SegmentManifest> SaveAsync(KvClient client, string[] key, Func<Task> write)
    {
        // A restore omits an unfinished second with a transaction across ranges, such as the previous test's restore.
        var earlier = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        await Patiently.UntilAsync(() => DateTimeOffset.UtcNow.ToUnixTimeSeconds() > earlier, "the next second begins");

        using var storage = new DirectoryStorage(Backups);
        var cluster = new ConnectedCluster(client);
        var start = await new BackupLogOpener(cluster, storage, key is [_, var file]
            ? BackupKeyFile.Read(file) : null, null,
            TimeProvider.System, new Notices(Assert.Fail, Assert.Fail)).OpenAsync(null, default);
        Assert.Equal(0, (await RunAsync(["backup", "create", Backups, .. key])).ExitCode);
        await write();
        var schedule = new SegmentSchedule(TimeSpan.Zero, TimeProvider.System);
        var log = new LogWriter(cluster, start, null, schedule, TimeProvider.System, Assert.Fail);
        await log.SaveAsync(default);
        return log.Last;
    }

    private string NewKey()
    {
        var file = Path.Combine(_home, Path.GetRandomFileName());
        File.WriteAllText(file, Convert.ToBase64String(RandomNumberGenerator.GetBytes(BackupKey.Bytes)));
        return file;
    }

    private async Task RefusedAsync(int code, string error, params string[] arguments)
    {
        var run = await RunAsync(arguments);
        Assert.True(run.Error.Contains(error, StringComparison.Ordinal), $"'{error}' is not in: {run.Error}");
        Assert.Equal((code, ""), (run.ExitCode, run.Output));
    }

    private Task<CliRun> RunAsync(params string[] arguments) =>
        CliRun.OfAsync([.. arguments, "--timeout", "60s"], node.Endpoint);
}
