using System.Text.Json;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Server;

namespace KvStore.Cli.Tests;

/// <summary>
/// Tests the loss of keyspaces on three real nodes. Node 3 has the only replica of the keyspaces "cache" and "tmp".
/// </summary>
public sealed class LostKeyspaceTests : IAsyncLifetime
{
    private readonly SingleNode[] _nodes = [new(), new(), new()];
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-lost-").FullName;
    private KvClient _client = null!;

    public async Task InitializeAsync()
    {
        var founders = SingleNode.FoundersOf(_nodes).Select(each => each with { Region = $"r{each.NodeId}" }).ToList();
        foreach (var (i, node) in _nodes.Index()) node.Options = node.Options with
        {
            NodeId = (ulong)i + 1, Founders = founders, DataGroups = 1,
            HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 300, ElectionTimeoutMaxMilliseconds = 600,
        };
        await Task.WhenAll(_nodes.Select(node => node.InitializeAsync()));
        _client = await _nodes[0].ConnectAsync();
        foreach (var name in (string[])["orders", "cache", "tmp"])
        {
            // Own locks would raise the format above that of a partial backup.
            await _client.Keyspaces.CreateAsync(name, new() { OwnLocks = false });
            await _client.Keyspace(name).PutAsync("a", name);
        }
        await RunAsync("keyspace place cache --replicas 1 --leader-region r3 --wait");
        await RunAsync("keyspace place tmp --replicas 1 --leader-region r3 --wait");
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        foreach (var node in _nodes) await node.CrashAsync();
        foreach (var node in _nodes) await node.DisposeAsync();
        Directory.Delete(_backups, recursive: true);
    }

    [Fact]
    public async Task Healthy_keyspaces_are_backed_up_and_restored_while_others_are_down()
    {
        using var everything = new KvBackupStore($"{_backups}/all");
        await SaveAsync(everything, keyspaces: null, () => Task.CompletedTask);
        await LoseNodeAsync();

        await RunAsync($"backup create {_backups}/some --keyspaces orders");
        Assert.Equal("1\n", (await RunAsync($"restore {_backups}/some --keyspace orders --prefix a --as b")).Output);
        Assert.Contains("orders", (await RunAsync("export --keyspace orders")).Output, StringComparison.Ordinal);
        using var some = new KvBackupStore($"{_backups}/some");
        await SaveAsync(some, ["orders"], () => Task.CompletedTask);
        await RunAsync($"backup stop {_backups}/some");

        // The continuous backup of all keyspaces resumes, and a new write to a healthy keyspace becomes restorable.
        await _client.Keyspace("orders").PutAsync("late", "1");
        var options = new KvRestoreOptions
        {
            RecoveryPoint = DateTimeOffset.UtcNow.AddSeconds(1),
            Prefix = new("late") { Keyspace = "orders", TargetPrefix = "again" },
        };
        await SaveAsync(everything, keyspaces: null, () => Patiently.UntilAsync(async () =>
            await Record.ExceptionAsync(() => everything.RestoreAsync(_client, options)) is null, "the log advances"));
        Assert.Equal("1", await _client.Keyspace("orders").GetStringAsync("again"));

        var partial = (await RunAsync($"backup create {_backups}/all --allow-partial")).Output.Trim();
        using var manifest = JsonDocument.Parse(await File.ReadAllTextAsync($"{partial}/manifest.json"));
        Assert.Equal(3, manifest.RootElement.GetProperty("manifest").GetProperty("format").GetInt32());
        var listed = (await RowsAsync($"backup list {_backups}/all"))[^1];
        Assert.Equal(("partial", "cache,tmp"), (listed["state"], listed["missing"]));
        Assert.Contains("partial backup", (await RunAsync($"backup verify {partial}")).Error, StringComparison.Ordinal);
        await using var target = await Testing.KvTestCluster.StartAsync();
        var restored = await CliRun.OfAsync(["restore", partial, "--timeout", "60s"], target.Endpoints[0]);
        Assert.Contains("unavailable (cache,tmp)", restored.Error, StringComparison.Ordinal);
        Assert.Equal("orders", await target.Client.Keyspace("orders").GetStringAsync("a"));
    }

    [Theory, InlineData(false), InlineData(true)]
    [Trait("Category", "Long")]
    public async Task A_lost_keyspace_is_reported_abandoned_and_restored(bool isReplacedFirst)
    {
        await RunAsync($"backup create {_backups}");
        var lease = await _client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1),
            new() { Keyspace = "cache", NearKey = "a" });
        await _client.Keyspace("orders").PutAsync("leased", "1", new KvWriteOptions { Lease = lease });
        await LoseNodeAsync();
        Directory.Delete(_nodes[2].Options.DataDirectory, recursive: true);
        await using var replacement = _nodes[2].Host.Create(_nodes[2].Options);
        if (isReplacedFirst) await AdmitAsync(replacement);

        var cache = (await RowsAsync("keyspace list")).Single(row => row["keyspace"] == "cache");
        Assert.Equal((isReplacedFirst ? "lost" : "unavailable", "violated"), (cache["state"], cache["placement"]));
        Assert.Contains("the keyspace 'cache' is", (await RunAsync("cluster status", ExitCode.Unavailable)).Error,
            StringComparison.Ordinal);
        using var channel = GrpcChannel.ForAddress(_nodes[0].Endpoint);
        var drop = await Assert.ThrowsAsync<RpcException>(() =>
            new Protocol.V1.Keyspaces.KeyspacesClient(channel)
                .DropAsync(new() { Name = "tmp", RequestId = 1 }, deadline: DateTime.UtcNow + Patiently.Limit)
                .ResponseAsync);
        Assert.Contains("kvctl cluster recover", drop.Status.Detail, StringComparison.Ordinal);

        if (!isReplacedFirst) await RunAsync("cluster recover", ExitCode.Usage);
        var recover = isReplacedFirst ? "cluster recover" : "cluster recover --lost 3";
        Assert.Contains("with --abandon cache.", (await RunAsync($"{recover} --yes", ExitCode.Error)).Error,
            StringComparison.Ordinal);
        Assert.Contains("nothing has changed", (await RunAsync($"{recover} --abandon cache")).Error,
            StringComparison.Ordinal);
        await RunAsync($"{recover} --abandon cache --yes");
        if (isReplacedFirst) await UntilCacheIsOnThirdNodeAsync();
        await RunAsync($"{recover} --abandon cache --yes");
        if (!isReplacedFirst) await AdmitAsync(replacement);
        await RunAsync("node replace 3");

        Assert.Null(await _client.Keyspace("orders").GetStringAsync("leased"));
        Assert.Equal("1\n", (await RunAsync($"restore {_backups} --keyspace cache --prefix a")).Output);
        Assert.Equal("cache", await _client.Keyspace("cache").GetStringAsync("a"));
        await RunAsync("keyspace place cache --wait");
        await Patiently.UntilAsync(
            async () => (await _client.Cluster.MapAsync()).Keyspaces.All(each => each.Name != "tmp"), "the drop ends");
    }

    private async Task LoseNodeAsync()
    {
        await _nodes[2].CrashAsync();
        foreach (var node in _nodes[..2])
            await Patiently.UntilAsync(async () => (await _client.Cluster.InspectSurvivorAsync(node.Endpoint)).Map
                .Groups.All(group => group.IsUnreachable == group.Replicas.All(replica => replica.Node == 3)),
                "the groups of the third node are unreachable");
    }

    private async Task AdmitAsync(KvStoreServer replacement)
    {
        await replacement.StartAsync(CancellationToken.None);
        await Patiently.UntilAsync(
            () => replacement.NotReadyReason?.Contains("node replace", StringComparison.Ordinal) == true,
            "the empty node asks to be admitted");
        await RunAsync("node replace 3 --no-wait");
        // An outdated map still has the lost disk's replica as a voter, and kvctl may ask any node.
        var admitted = (await _client.Cluster.CurrentMapAsync()).Revision;
        await Patiently.UntilAsync(() => new[] { _nodes[0].Server, _nodes[1].Server, replacement }
            .All(server => server.Node!.Map?.Revision >= admitted), "all nodes have the map");
        await Patiently.UntilAsync(async () => (await _client.Cluster.MapAsync()).Groups[0].Replicas
            .Any(replica => replica is { Node: 3, IsLost: false, Kind: KvReplicaKind.Voter }), "the node votes");
    }

    /// <summary>
    /// Waits until the only replica of the keyspace "cache" is on node 3. While that replica is moving, its group can
    /// appear to have no quorum.
    /// </summary>
    private Task UntilCacheIsOnThirdNodeAsync() => Patiently.UntilAsync(async () =>
    {
        var map = await _client.Cluster.MapAsync();
        var group = map.Ranges.Single(range => range.Keyspace == "cache").Group;
        return map.Groups.Single(each => each.Id == group).Replicas is [{ Node: 3, IsLost: false }];
    }, "the recovered group is on the third node");

    /// <summary>
    /// Runs a continuous backup until it has a recovery point, then runs <c>steps</c>, and then stops the backup.
    /// </summary>
    private async Task SaveAsync(KvBackupStore store, string[]? keyspaces, Func<Task> steps)
    {
        using var stop = new CancellationTokenSource();
        var restorable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var options = new KvContinuousBackupOptions
        {
            Interval = TimeSpan.FromSeconds(0.25), FullBackup = new() { Keyspaces = keyspaces },
            OnRestorable = _ => restorable.TrySetResult(),
        };
        var saving = store.RunContinuousBackupAsync(_client, options, stop.Token);
        await await Task.WhenAny(restorable.Task, saving).WaitAsync(Patiently.Limit);
        await await Task.WhenAny(steps(), saving);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => saving);
    }

    private async Task<List<Dictionary<string, string>>> RowsAsync(string command) =>
    [
        .. JsonSerializer.Deserialize<JsonElement>((await RunAsync($"{command} --output json")).Output).EnumerateArray()
            .Select(row => row.EnumerateObject().ToDictionary(cell => cell.Name, cell => $"{cell.Value}")),
    ];

    private async Task<CliRun> RunAsync(string command, ExitCode expected = ExitCode.Ok)
    {
        var run = await CliRun.OfAsync($"{command} --timeout 60s".Split(' '), _nodes[0].Endpoint)
            .WaitAsync(2 * Patiently.Limit);
        Assert.True(run.ExitCode == (int)expected, $"{command}: {run.Error}");
        return run;
    }
}
