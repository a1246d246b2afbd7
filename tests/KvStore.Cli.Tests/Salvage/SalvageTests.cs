using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Salvage;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Salvage;

namespace KvStore.Cli.Tests.Salvage;

/// <summary>Tests the way from a single node that does not start to a restored one.</summary>
public sealed class SalvageTests : IAsyncLifetime
{
    private const int BlockBytes = 4096;
    private const string Command = "KvStore.Server salvage";

    private readonly SingleNode _old = new(), _new = new();

    private string Data => _old.Options.DataDirectory;

    public Task InitializeAsync()
    {
        _old.Options = _old.Options with { WalSegmentMebibytes = 1, BalanceNewCluster = false };
        _new.Options = _new.Options with { Token = "restored" };
        return _old.InitializeAsync();
    }

    public async Task DisposeAsync()
    {
        await _old.DisposeAsync();
        await _new.DisposeAsync();
    }

    [Fact]
    public async Task A_restore_brings_back_keyspaces_indexes_leases_and_moved_ranges_with_higher_counters()
    {
        await using var old = await _old.ConnectAsync();
        await old.Keyspaces.CreateAsync("shop", new KvKeyspaceOptions { QuotaBytes = 1 << 20, OwnLocks = true });
        await old.Keyspaces.CreateAsync("dropped");
        await old.WithKeyspace("dropped").PutAsync("gone", "1");
        await old.Keyspaces.DropAsync("dropped");
        await old.WithKeyspace("shop").Indexes.CreateAsync(
            new KvIndexDefinition("users/", "age", new KvIndexField("/age", KvIndexFieldType.Integer)));
        await old.WithKeyspace("shop").PutAsync("users/1", """{"age":36}""");
        var lease = await old.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        await old.PutAsync("a/leased", "1", new KvWriteOptions { Lease = lease });
        await old.PutAsync("c/moved", "old");
        await old.Cluster.SplitRangeAsync("c/");
        var put = await old.PutAsync("c/moved", new byte[] { 0xFF }, new() { TimeToLive = TimeSpan.FromHours(1) });
        var etcd = await old.WithKeyspace("etcd").PutAsync("e", "1");
        ulong token;
        await using (var held = await old.Locks.AcquireAsync("lock")) token = held.FencingToken;
        await _old.CrashAsync();
        File.Delete($"{Data}/IDENTITY");
        Assert.Contains(Command, (await Assert.ThrowsAsync<NodeStartException>(_old.InitializeAsync)).Message);

        using var run = new SalvageRun(_old.Options);
        await using var restored = await RestoreAsync(run, SalvageCommand.Complete, keys: 4);

        var shop = await CreatedKeyspaceAsync(restored);
        Assert.Equal(("shop", 1 << 20, true), (shop.Name, shop.QuotaBytes, shop.OwnLocks));
        var index = Assert.Single(await restored.WithKeyspace("shop").Indexes.ListAsync()).Definition;
        Assert.Equal(KvIndexFieldType.Integer, Assert.Single(index.Fields).Type);
        var leased = (await restored.GetAsync("a/leased"))!.Value;
        Assert.InRange((await restored.Leases.TimeToLiveAsync(leased.Lease)).Remaining.TotalMinutes, 30, 60);
        var moved = (await restored.GetAsync("c/moved"))!.Value;
        Assert.Equal([0xFF], moved.Value.ToArray());
        Assert.InRange(moved.TimeToLive!.Value.TotalMinutes, 30, 60);
        Assert.True(moved.ModRevision > put.Revision);
        Assert.Equal(etcd.Revision, (await restored.WithKeyspace("etcd").GetAsync("e"))!.Value.ModRevision);
        await using var next = await restored.Locks.AcquireAsync("lock");
        Assert.True(next.FencingToken > token);
    }

    [Fact]
    public async Task A_key_whose_deadline_has_passed_since_the_node_stopped_is_not_restored()
    {
        await using var old = await _old.ConnectAsync();
        foreach (var hours in (int[])[1, 5])
        {
            var ttl = TimeSpan.FromHours(hours);
            var lease = await old.Leases.GrantUnattendedAsync(ttl);
            await old.PutAsync($"leased/{hours}", "", new KvWriteOptions { Lease = lease });
            await old.PutAsync($"token/{hours}", "", new KvWriteOptions { TimeToLive = ttl });
        }

        await _old.StopAsync();
        foreach (var file in Directory.GetFiles($"{Data}/wal"))
            File.SetLastWriteTimeUtc(file, DateTime.UtcNow.AddHours(-2));

        using var run = new SalvageRun(_old.Options);
        await using var restored = await RestoreAsync(run, SalvageCommand.Complete, keys: 2);

        var entries = await restored.ScanAsync(KvRange.All).ToListAsync();
        Assert.Equal(["leased/5", "token/5"], entries.Select(entry => entry.KeyText));
        Assert.InRange(entries[1].TimeToLive!.Value.TotalHours, 2.5, 3);
    }

    [Fact]
    public async Task The_backup_has_the_users()
    {
        using var authority = new TestAuthority();
        var root = authority.MakeClient("root");
        await _old.StopAsync();
        _old.Options = authority.Secure(_old.Options, TlsMode.Required);
        _new.Options = authority.Secure(_new.Options, TlsMode.Required);
        await _old.InitializeAsync();
        var options = authority.ClientOptions(root);
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        await using (var old = new KvClient(_old.Options.ClientAddress, options))
            await old.Users.InitializeAsync("root");
        await _old.StopAsync();

        using var run = new SalvageRun(_old.Options);
        await _new.InitializeAsync();

        Assert.Equal(0, (await RunAsync("restore", run.Backup)).ExitCode);
        Assert.Contains("root", (await RunAsync("user", "list")).Output);

        Task<CliRun> RunAsync(params string[] arguments) => CliRun.OfAsync(
            [.. arguments, "--timeout", "60s", "--ca", authority.File, "--cert", root, "--key",
                TestAuthority.KeyOf(root)], _new.Options.ClientAddress);
    }

    [Fact]
    public async Task Writes_after_a_hole_are_offered_for_import_and_no_result_is_computed_from_a_stale_value()
    {
        await using var old = await _old.ConnectAsync();
        await old.PutAsync("a/before", "1");
        await old.PutAsync("a/count", "1000");
        await old.PutAsync("a/count", "7777777");
        // The next batch may repeat the previous entry and then is corrupted too, so its own put is made twice.
        await old.PutAsync("a/after", "2");
        await old.IncrementAsync("a/count");
        await old.PutAsync("a/after", "2");
        await old.DeleteAsync("a/before");
        await _old.CrashAsync();
        var segment = await File.ReadAllBytesAsync($"{Data}/wal/00000001.wal");
        while (segment.AsSpan().IndexOf("7777777"u8) is >= 0 and var at) segment[at] ^= 1;
        await File.WriteAllBytesAsync($"{Data}/wal/00000001.wal", segment);
        Assert.Contains(Command, (await Assert.ThrowsAsync<NodeStartException>(_old.InitializeAsync)).Message);

        using var run = new SalvageRun(_old.Options);
        await using var restored = await RestoreAsync(run, SalvageCommand.Partial, keys: 2);
        await CliRun.OfAsync(["import", "--file", $"{run.Target}/later-writes.jsonl", "--timeout", "60s"],
            _new.Endpoint);

        var scan = await CliRun.OfAsync(["scan", "--timeout", "60s"], _new.Endpoint);
        Assert.Equal("a/after\t2\na/before\t1\na/count\t1000\n", scan.Output);
        Assert.Equal(["changed a/count", "deleted a/before"], run.Report.Where(line => line.Text("key") is not null)
            .Select(line => $"{line.Text("kind")} {line.Text("key")}").Order());
        Assert.Contains("the keys before 'g' in keyspace default may lack writes after revision 2.", run.Output);
    }

    [Fact]
    public async Task A_transaction_across_groups_is_whole_wherever_the_WAL_ends()
    {
        await using var old = await _old.ConnectAsync();
        await old.Transaction().AcrossRanges().Then(KvOperation.Put("a/x", "marker"), KvOperation.Put("o/x", "marker"))
            .CommitAsync();
        await old.GetAsync("a/x");
        await old.GetAsync("o/x");
        await _old.CrashAsync();
        var path = $"{Data}/wal/00000001.wal";
        var segment = await File.ReadAllBytesAsync(path);
        var (first, last) = (segment.AsSpan().IndexOf("marker"u8), segment.AsSpan().LastIndexOfAnyExcept((byte)0));

        HashSet<int> counts = [];
        for (var end = first & -BlockBytes; end <= last + BlockBytes; end += BlockBytes)
        {
            await File.WriteAllBytesAsync(path, segment[..end]);
            using var run = new SalvageRun(_old.Options);
            counts.Add(run.ReadBackup().Count);
        }

        Assert.Equal([0, 2], counts.Order());
    }

    [Fact]
    public async Task A_stopped_replica_names_the_command_and_keys_survive_the_loss_of_the_cluster_map()
    {
        await using var old = await _old.ConnectAsync();
        await old.Keyspaces.CreateAsync("shop");
        await old.WithKeyspace("shop").PutAsync("k", "1");
        await _old.StopAsync();
        File.Delete($"{Data}/groups/0/store-1/MANIFEST");
        await using (var server = await SingleNode.LaunchAsync(_old.Options))
            Assert.Contains(Command, server.Node!.Status().Replicas[0].StoppedReason);

        // The first batches have the start of the meta group's log.
        Directory.Delete($"{Data}/groups/0", recursive: true);
        var segment = await File.ReadAllBytesAsync($"{Data}/wal/00000001.wal");
        Array.Clear(segment, 0, segment.AsSpan().IndexOf("default"u8));
        await File.WriteAllBytesAsync($"{Data}/wal/00000001.wal", segment);

        using var run = new SalvageRun(_old.Options);
        await using var restored = await RestoreAsync(run, SalvageCommand.Partial, keys: 1);

        var keyspace = (await CreatedKeyspaceAsync(restored)).Name;
        Assert.StartsWith("salvaged-", keyspace);
        Assert.Equal("1", (await restored.WithKeyspace(keyspace).GetAsync("k"))!.Value.ValueText);
    }

    [Fact]
    public async Task A_running_node_and_unsuitable_directories_are_refused()
    {
        AssertRefused("a node is running", _old.Options);
        await _old.StopAsync();

        AssertRefused("is inside the data directory", _old.Options, $"{Data}/out");
        AssertRefused("is not empty", _old.Options, Path.GetDirectoryName(Data));
        AssertRefused("is not empty", _old.Options, $"{Data}/missing/../..");
        AssertRefused("is not a data directory", _new.Options);
        Assert.False(Directory.Exists($"{Data}/out"));

        File.Move($"{Data}/wal/votes", $"{Data}/wal/votes.enc-01234567");
        AssertRefused("KEYRING, which is missing", _old.Options);

        static void AssertRefused(string reason, KvStoreServerOptions options, string? target = null)
        {
            using var run = new SalvageRun(options, target: target);
            Assert.Equal(SalvageCommand.Failed, run.ExitCode);
            Assert.Contains(reason, run.Output);
        }
    }

    [UnixFact("symbolic links")]
    public async Task A_symbolic_link_does_not_lead_the_output_into_the_data_directory()
    {
        await _old.StopAsync();
        var link = Directory.CreateSymbolicLink($"{Data}-link", Data).FullName;

        using var linkedOutput = new SalvageRun(_old.Options, target: $"{link}/out");
        using var linkedData = new SalvageRun(_old.Options with { DataDirectory = link }, target: $"{Data}/out");

        Assert.Contains("is inside the data directory", linkedOutput.Output);
        Assert.Contains("is inside the data directory", linkedData.Output);
        Assert.False(Directory.Exists($"{Data}/out"));
    }

    [Fact]
    public async Task A_log_file_is_read_although_a_crash_has_interrupted_its_replacement()
    {
        await _old.StopAsync();
        await CheckpointAndStopAsync();
        var logs = Directory.GetFiles($"{Data}/groups", "hlog.log.0", SearchOption.AllDirectories);
        Assert.NotEmpty(logs);
        foreach (var log in logs) File.Move(log, $"{log}.new");

        using var run = new SalvageRun(_old.Options);

        Assert.True(run.ExitCode == SalvageCommand.Complete, run.Output);
        Assert.Equal("k", Assert.Single(run.ReadBackup()).Key);
        Assert.All(logs, log => Assert.False(File.Exists(log)));
    }

    [Fact]
    public async Task A_WAL_that_is_older_than_a_checkpoint_is_reported()
    {
        await _old.StopAsync();
        var outdated = Directory.GetFiles($"{Data}/wal").ToDictionary(path => path, File.ReadAllBytes);
        await CheckpointAndStopAsync();
        foreach (var path in Directory.GetFiles($"{Data}/wal")) File.Delete(path);
        foreach (var (path, content) in outdated) await File.WriteAllBytesAsync(path, content);

        using var run = new SalvageRun(_old.Options);

        Assert.Equal(SalvageCommand.Partial, run.ExitCode);
        Assert.Contains("is older than the checkpoint", run.Output);
    }

    [Fact]
    public async Task A_backup_has_no_manifest_if_its_report_cannot_be_written()
    {
        await _old.StopAsync();
        var (disk, target) = (FileSystems.ForThisPlatform(), $"{Data}-out");
        Directory.CreateDirectory($"{target}/{SalvageReport.FileName}");
        var salvage = new DirectorySalvage(
            new UnchangedFileSystem(disk), Data, new SalvageOutput(disk, target), new FasterOptions());

        Assert.Contains(SalvageReport.FileName, Assert.ThrowsAny<IOException>(() => salvage.Run()).Message);

        Assert.False(File.Exists($"{target}/{SalvageBackup.FolderName}/manifest.json"));
    }

    private static async Task<KvKeyspaceInfo> CreatedKeyspaceAsync(KvClient client) => Assert.Single(
        (await client.Keyspaces.ListAsync()).Select(status => status.Keyspace),
        keyspace => keyspace.Created is not null);

    /// <summary>Starts the stopped node, and puts a value that is large enough to cause a checkpoint.</summary>
    private async Task CheckpointAndStopAsync()
    {
        _old.Options = _old.Options with { CheckpointLogMebibytes = 1 };
        await _old.InitializeAsync();
        var before = _old.Server.Node!.Status().Replicas.ToDictionary(each => each.Group, each => each.Last);

        await using (var client = await _old.ConnectAsync()) await client.PutAsync("k", new string('x', 1100 << 10));
        await Patiently.UntilAsync(() => _old.Server.Node!.Status().Replicas.Any(each =>
            each.Keys > 0 && each.First > before.GetValueOrDefault(each.Group).Next), "the put is checkpointed");
        await _old.StopAsync();
    }

    private async Task<KvClient> RestoreAsync(SalvageRun run, int exitCode, int keys)
    {
        Assert.True(run.ExitCode == exitCode, run.Output);
        await _new.InitializeAsync();

        var restore = await CliRun.OfAsync(["restore", run.Backup, "--timeout", "60s"], _new.Endpoint);
        Assert.True(restore.Output == $"{keys}\n", $"{restore.Output}{restore.Error}{run.Output}");
        return await _new.ConnectAsync();
    }
}
