using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Tests;

/// <summary>
/// Restoring a backup into another cluster preserves the data, and clients cannot confuse the two clusters.
/// </summary>
public sealed class RestoreTests(SingleNode old) : IClassFixture<SingleNode>, IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-restore-").FullName;

    private string Backups => Path.Combine(_home, "backups");

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task A_new_cluster_goes_on_where_the_old_one_was()
    {
        await using var before = await old.ConnectAsync();
        // Raise the old cluster's counters far above any value that the new cluster could derive from its safety
        // margins or its clock. The new cluster can then exceed them only by reading them from the backup.
        using var channel = Grpc.Net.Client.GrpcChannel.ForAddress(old.Endpoint);
        await new Protocol.V1.Backup.BackupClient(channel)
            .StartAboveAsync(new() { Number = 1UL << 60, LeaseNumber = 1UL << 40 });
        var lease = await before.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        await before.PutAsync("leased", "1", new KvWriteOptions { Lease = lease });
        for (var i = 0; i < 3; i++) await before.PutAsync("written/3", $"{i}");
        await before.PutAsync("zero", new byte[] { 0, 0xFF });
        await before.Keyspace("etcd").PutAsync("e", "1");
        var revision = (await before.PutAsync("w", "last")).Revision;
        await using var held = await before.Locks.AcquireAsync("lock", new() { TimeToLive = TimeSpan.FromHours(1) });
        var lines = await ExportAsync(old);
        Assert.Equal(0, (await RunAsync(old, "backup", "create", Backups)).ExitCode);

        await using var other = new OtherNode();
        await other.Node.InitializeAsync();
        Assert.Equal($"{lines.Count(c => c == '\n')}\n", (await RunAsync(other.Node, "restore", Backups)).Output);
        await using var after = await other.Node.ConnectAsync();
        Assert.Equal(Unleased(lines), Unleased(await ExportAsync(other.Node)));
        Assert.Equal(3UL, (await after.GetAsync("written/3"))!.Value.Version);
        var left = await after.Leases.TimeToLiveAsync((await after.GetAsync("leased"))!.Value.Lease);
        Assert.InRange(left.Remaining, TimeSpan.FromMinutes(50), TimeSpan.FromHours(1));

        // The new cluster's lease ids and revisions must be greater than any that the old cluster issued.
        const ulong LeaseNumbers = 1UL << 43;
        Assert.True(left.Id.Value % LeaseNumbers > lease.Value % LeaseNumbers + 1_000_000);
        Assert.True((await after.PutAsync("w", "next")).Revision > revision + 1_000_000);
        await Assert.ThrowsAsync<KvFencedException>(
            async () => await after.PutAsync("w", "late", new KvWriteOptions { Fence = held.Fence }));
        await Assert.ThrowsAsync<KvCompactedException>(async () =>
        {
            var watch = new KvWatchOptions { FromRevision = revision };
            await foreach (var _ in after.WatchAsync(KvRange.Single("w"), watch))
            {
            }
        });
        Assert.Contains("the cluster is not empty", (await RunAsync(other.Node, "restore", Backups)).Error,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_part_comes_back_beside_what_is_there()
    {
        await using var client = await old.ConnectAsync();
        await client.PutAsync("part/1", "1");
        await client.PutAsync("part/1", "2");
        Assert.Equal(0, (await RunAsync(old, "backup", "create", Backups)).ExitCode);
        await client.DeleteAsync(KvRange.Prefix("part/"));
        await client.PutAsync("party", "1");

        string[] restore = ["restore", Backups, "--prefix", "part/"];
        Assert.Equal("1\n", (await RunAsync(old, restore)).Output);
        var restored = (await client.GetAsync("part/1"))!.Value;
        Assert.Equal(("2", 2UL), (restored.ValueText, restored.Version));
        Assert.Contains("has 1 keys that begin with 'part/'", (await RunAsync(old, restore)).Error,
            StringComparison.Ordinal);
        Assert.Equal("1\n", (await RunAsync(old, [.. restore, "--as", "was/", "--into", "etcd"])).Output);
        Assert.Equal("2", await client.Keyspace("etcd").GetStringAsync("was/1"));
        Assert.Contains("comes from this cluster", (await RunAsync(old, "restore", Backups)).Error,
            StringComparison.Ordinal);
        Assert.Equal(2, (await RunAsync(old, "restore", Backups, "--as", "x")).ExitCode);
    }

    [Fact]
    public async Task A_restore_names_the_records_that_an_index_refuses_and_writes_the_others()
    {
        await using var client = await old.ConnectAsync();
        await client.PutAsync("mixed/1", "no JSON");
        await client.PutAsync("mixed/2", """{"name":"Ann"}""");
        await RunAsync(old, "backup", "create", Backups);
        await client.Indexes.CreateAsync(new("strict/", "name", new KvIndexField("/name")));

        var run = await RunAsync(old, "restore", Backups, "--prefix", "mixed/", "--as", "strict/");

        await client.Indexes.DropAsync("strict/", "name");
        Assert.Equal(4, run.ExitCode);
        Assert.Matches("(?s)warning: the key 'strict/1' .* is not restored.*finished, but 1 of its 2 keys", run.Error);
        Assert.Equal("strict/2", (await client.ScanAsync("strict/").SingleAsync()).KeyText);
    }

    [Fact]
    public async Task A_damaged_file_is_named_before_anything_is_changed()
    {
        await using var client = await old.ConnectAsync();
        await client.PutAsync("safe/1", "1");
        await RunAsync(old, "backup", "create", Backups);
        var file = Directory.GetFiles(Backups, "000001.*", SearchOption.AllDirectories).Single();
        var bytes = await File.ReadAllBytesAsync(file);
        bytes[^1] ^= 1;
        await File.WriteAllBytesAsync(file, bytes);
        var run = await RunAsync(old, "restore", Backups, "--prefix", "safe/", "--as", "again/");
        Assert.Equal((1, "", $"kvctl: {file} is corrupt: its checksum does not match\n"),
            (run.ExitCode, run.Output, run.Error));
        Assert.Equal(0, await client.CountAsync("again/"));
    }

    [Fact]
    public async Task One_that_failed_is_gone_on_with_and_no_other_begun_there()
    {
        await using var client = await old.ConnectAsync();
        // This value fills a batch, which is therefore written before the next key fails.
        await client.PutAsync("long/1", new string('1', 512 << 10));
        await client.PutAsync("long/" + new string('x', 4000), "1");
        await RunAsync(old, "backup", "create", Backups);
        var place = new string('y', 200);
        for (var again = 0; again < 2; again++)
        {
            var run = await RunAsync(old, "restore", Backups, "--prefix", "long/", "--as", place);
            Assert.Equal((2, again == 1),
                (run.ExitCode, run.Error.Contains("resuming an unfinished restore", StringComparison.Ordinal)));
            Assert.Contains("key has 4200 bytes", run.Error, StringComparison.Ordinal);
            Assert.Contains("stopped after at least 1 keys", run.Error, StringComparison.Ordinal);
            Assert.Equal(1, await client.CountAsync(place));
        }
        Assert.Contains("into this target is unfinished",
            (await RunAsync(old, "restore", Backups, "--prefix", "", "--as", place)).Error, StringComparison.Ordinal);
    }

    private static Task<CliRun> RunAsync(SingleNode node, params string[] arguments) =>
        CliRun.OfAsync(arguments, node.Endpoint);

    private static async Task<string> ExportAsync(SingleNode node) =>
        (await RunAsync(node, "export", "--all-keyspaces")).Output;

    /// <summary>
    /// Removes the lease ids from exported lines, so that exports can be compared although a restore assigns new ids.
    /// </summary>
    private static string Unleased(string lines) =>
        System.Text.RegularExpressions.Regex.Replace(lines, "\"lease\":\"[^\"]*\"", "\"lease\":");

    private sealed class OtherNode : IAsyncDisposable
    {
        public SingleNode Node { get; } = new();

        public async ValueTask DisposeAsync() => await Node.DisposeAsync();
    }
}
