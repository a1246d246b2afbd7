using KvStore.Client;
using KvStore.Node;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Nodes that are started on copies of data directories, beside a cluster of three nodes.</summary>
public sealed class CopiedDirectoryTests : IAsyncLifetime
{
    private readonly SingleNode[] _nodes = [new(), new(), new()];
    private readonly SingleNode[] _copies = [new(), new(), new()];

    public async Task InitializeAsync()
    {
        Configure(_nodes, "production");
        await StartAsync(_nodes);
        await PutAsync(_nodes, "first");
    }

    public async Task DisposeAsync()
    {
        foreach (var node in _nodes.Concat(_copies)) await node.CrashAsync();
        foreach (var node in _nodes.Concat(_copies)) await node.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_copy_with_another_token_starts_only_as_a_separate_cluster()
    {
        foreach (var node in _nodes) await node.CrashAsync();
        foreach (var (node, copy) in _nodes.Zip(_copies)) Copy(node, copy);
        await StartAsync(_nodes);
        Configure(_copies, "trial");

        var refusal = await Assert.ThrowsAsync<NodeStartException>(_copies[0].InitializeAsync);

        var original = refusal.Message.Split("--SeparateFromCluster ")[1].Split(' ')[0];
        foreach (var copy in _copies) copy.Options = copy.Options with { SeparateFromCluster = original };
        await StartAsync(_copies);
        Assert.Equal("first", await GetAsync(_copies));
        await PutAsync(_copies, "trial");
        await _copies[0].CrashAsync();
        await _copies[0].InitializeAsync();
        Assert.Equal("trial", await GetAsync(_copies));
        Assert.Equal("first", await GetAsync(_nodes));
    }

    [Fact]
    public async Task A_second_process_with_the_same_identity_exits_and_a_moved_node_does_not()
    {
        var (node, copy) = (_nodes[2], _copies[2]);
        await node.CrashAsync();
        Copy(node, copy);
        Copy(node, _copies[0]);
        // Restart node 3 from one copy at a new address, which simulates a legitimate move. The other copy is started
        // later, at a third address, as the duplicate.
        Move(node, _copies[0]);
        await _copies[0].InitializeAsync();
        // A peer accepts whichever process first connects as node 3. Wait until both peers have seen the moved node, so
        // that they will refuse the duplicate.
        await AwaitRunAsync(_nodes[0], of: 3, run: 2);
        await AwaitRunAsync(_nodes[1], of: 3, run: 2);
        await PutAsync(_nodes[..2], "second");
        Move(node, copy);

        await using var duplicate = await SingleNode.LaunchAsync(copy.Options);

        var reason = await duplicate.Ended.WaitAsync(Patiently.Limit);
        Assert.Contains("another process is already running as node 3", reason!.Message, StringComparison.Ordinal);
        Assert.True(File.Exists(Path.Combine(copy.Options.DataDirectory, "OUTDATED")));
        Assert.Matches("(?m)^kvstore_duplicate_nodes_refused_total [1-9]",
            await MetricsAsync(_nodes[0]) + await MetricsAsync(_nodes[1]));
        Assert.False(_copies[0].Server.Ended.IsCompleted);
        Assert.Contains("kvstore_rollbacks_detected_total 0", await MetricsAsync(_copies[0]), StringComparison.Ordinal);
    }

    /// <summary>
    /// Simulates a partition with nodes 1 and 3 on one side, and node 2 and a clone of node 3 on the other. The test
    /// runs the two sides one after the other, which neither side can distinguish from a network partition.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_partition_between_a_node_and_its_clone_loses_no_acknowledged_write()
    {
        var (node, clone) = (_nodes[2], _copies[2]);
        await node.CrashAsync();
        Copy(node, clone);
        Move(node, clone);
        await node.InitializeAsync();
        await AwaitRunAsync(_nodes[0], of: 3, run: 2);
        await AwaitRunAsync(_nodes[1], of: 3, run: 2);
        await using (var refused = await SingleNode.LaunchAsync(clone.Options))
            await refused.Ended.WaitAsync(Patiently.Limit);
        foreach (var each in _nodes) await each.CrashAsync();
        // Delete node 2's record of node 3's starts, so that node 2 can no longer detect the clone. The clone must
        // still refuse to serve, because its own data directory records that it was refused earlier.
        File.Delete(Path.Combine(_nodes[1].Options.DataDirectory, "PEER-RUNS"));

        List<string> acknowledged = ["key"];
        await using (await SingleNode.LaunchAsync(_nodes[1].Options))
        await using (await SingleNode.LaunchAsync(clone.Options))
        {
            await using var client = KvClient.Create([_nodes[1].Endpoint, clone.Endpoint],
                new KvClientOptions { Timeout = TimeSpan.FromSeconds(3) });
            var failure = await Record.ExceptionAsync(async () => await client.PutAsync("with the clone", "value"));
            if (failure is not KvException) acknowledged.Add("with the clone");
        }
        await StartAsync([_nodes[0], node]);
        await using var original = await SingleNode.ConnectAsync([_nodes[0].Endpoint, node.Endpoint]);
        await original.PutAsync("with the original", "value");
        acknowledged.Add("with the original");

        await _nodes[1].InitializeAsync();
        foreach (var key in acknowledged) Assert.NotNull(await original.GetStringAsync(key));
        await AwaitRunAsync(node, of: 2, run: 3);
        Assert.False(File.Exists(Path.Combine(node.Options.DataDirectory, "OUTDATED")));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_diverged_copy_with_the_original_token_is_refused_and_stops_no_replica()
    {
        foreach (var node in _nodes) await node.CrashAsync();
        foreach (var (node, copy) in _nodes.Zip(_copies))
        {
            Copy(node, copy);
            copy.Options = node.Options with { DataDirectory = copy.Options.DataDirectory };
        }
        // Run the original cluster and then its copy, so that each records a second start without seeing the other.
        foreach (var cluster in (SingleNode[][])[_nodes[..2], _copies[..2]])
        {
            await StartAsync(cluster);
            await AwaitRunAsync(cluster[0], of: 2, run: 2);
            await AwaitRunAsync(cluster[1], of: 1, run: 2);
            foreach (var node in cluster) await node.CrashAsync();
        }

        using var log = new LineLog();
        var marker = Path.Combine(_nodes[0].Options.DataDirectory, "OUTDATED");
        await using var production = await SingleNode.LaunchAsync(_nodes[0].Options, log);
        await using var stray = await SingleNode.LaunchAsync(_copies[1].Options);

        await Patiently.UntilAsync(
            () => File.Exists(marker) || log.Lines.Any(line => line.Contains("diverged", StringComparison.Ordinal)),
            "the nodes have met");
        Assert.False(File.Exists(marker));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_rolled_back_node_does_not_vote_and_is_rebuilt()
    {
        var node = _nodes[2];
        await node.CrashAsync();
        Copy(node, _copies[2]);
        await node.InitializeAsync();
        // Only nodes 1 and 3 hold the second value. Node 2 has only seen that node 3 was running.
        await AwaitRunAsync(_nodes[1], of: 3, run: 2);
        await _nodes[1].CrashAsync();
        await PutAsync([_nodes[0], node], "second");
        await _nodes[0].CrashAsync();
        await node.CrashAsync();
        Copy(_copies[2], node);

        await using var second = await SingleNode.LaunchAsync(_nodes[1].Options);
        await using var restored = await SingleNode.LaunchAsync(node.Options);

        await Patiently.UntilAsync(
            () => restored.NotReadyReason?.Contains("rolled back", StringComparison.Ordinal) == true, "it says why");
        await _nodes[0].InitializeAsync();
        await Patiently.UntilAsync(() => restored.NotReadyReason is null, "it is rebuilt");
        Assert.Equal("second", await GetAsync(_nodes));
        Assert.Contains("kvstore_rollbacks_detected_total 1", await MetricsAsync(node), StringComparison.Ordinal);
    }

    /// <summary>
    /// Waits until <paramref name="witness"/> has recorded in its PEER-RUNS file that it has seen the node with id
    /// <paramref name="of"/> start for the <paramref name="run"/>-th time.
    /// </summary>
    private static Task AwaitRunAsync(SingleNode witness, int of, int run)
    {
        var evidence = Path.Combine(witness.Options.DataDirectory, "PEER-RUNS");
        return Patiently.UntilAsync(
            () => File.Exists(evidence) && File.ReadLines(evidence).Any(
                line => line.Split(' ') is [var node, _, var number, ..] && (node, number) == ($"{of}", $"{run}")),
            $"run {run} of node {of} was seen");
    }

    /// <summary>
    /// Configures <paramref name="home"/> to run as node 3. It gets the settings of <paramref name="node"/>, but keeps
    /// its own data directory and addresses.
    /// </summary>
    private static void Move(SingleNode node, SingleNode home) => home.Options = node.Options with
    {
        DataDirectory = home.Options.DataDirectory, ClientAddress = home.Options.ClientAddress,
        PeerAddress = home.Options.PeerAddress, HttpAddress = home.Options.HttpAddress,
        Founders = [.. node.Options.Founders.Take(2), SingleNode.FoundersOf(home)[0] with { NodeId = 3 }],
    };

    private static void Configure(SingleNode[] nodes, string token)
    {
        var founders = SingleNode.FoundersOf(nodes);
        foreach (var (i, node) in nodes.Index()) node.Options = node.Options with
        {
            NodeId = (ulong)i + 1, Founders = founders, Token = token, DataGroups = 1,
            HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 500, ElectionTimeoutMaxMilliseconds = 1000,
        };
    }

    private static Task StartAsync(SingleNode[] nodes) => Task.WhenAll(nodes.Select(node => node.InitializeAsync()));

    private static async Task PutAsync(SingleNode[] nodes, string value)
    {
        await using var client = await SingleNode.ConnectAsync(nodes.Select(node => node.Endpoint));
        await client.PutAsync("key", value);
    }

    private static async Task<string?> GetAsync(SingleNode[] nodes)
    {
        await using var client = await SingleNode.ConnectAsync(nodes.Select(node => node.Endpoint));
        return await client.GetStringAsync("key");
    }

    private static async Task<string> MetricsAsync(SingleNode node)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        return await http.GetStringAsync(new Uri($"http://{node.Options.HttpAddress}/metrics"));
    }

    private static void Copy(SingleNode from, SingleNode to)
    {
        var (source, target) = (from.Options.DataDirectory, to.Options.DataDirectory);
        if (Directory.Exists(target)) Directory.Delete(target, recursive: true);
        foreach (var file in Directory.EnumerateFiles(source, "*", SearchOption.AllDirectories))
        {
            var copy = Path.Combine(target, Path.GetRelativePath(source, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }
    }
}
