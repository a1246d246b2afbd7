using KvStore.Client;
using KvStore.Node;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging.Abstractions;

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
        // The node continues at another address, and the copy is started at a third one.
        Move(_copies[0]);
        await _copies[0].InitializeAsync();
        await PutAsync(_nodes[..2], "second");
        Move(copy);

        await using var duplicate = new KvStoreServer(copy.Options, NullLoggerFactory.Instance);
        await duplicate.StartAsync(CancellationToken.None);

        var reason = await duplicate.Ended.WaitAsync(Patiently.Limit);
        Assert.Contains("another process is already running as node 3", reason!.Message, StringComparison.Ordinal);
        Assert.True(File.Exists(Path.Combine(copy.Options.DataDirectory, "OUTDATED")));
        Assert.Matches("(?m)^kvstore_duplicate_nodes_refused_total [1-9]",
            await MetricsAsync(_nodes[0]) + await MetricsAsync(_nodes[1]));
        Assert.False(_copies[0].Server.Ended.IsCompleted);
        Assert.Contains("kvstore_rollbacks_detected_total 0", await MetricsAsync(_copies[0]), StringComparison.Ordinal);

        void Move(SingleNode home) => home.Options = node.Options with
        {
            DataDirectory = home.Options.DataDirectory, ClientAddress = home.Options.ClientAddress,
            PeerAddress = home.Options.PeerAddress, HttpAddress = home.Options.HttpAddress,
            Founders = [.. node.Options.Founders.Take(2), FounderOf(home, 2)],
        };
    }

    [Fact]
    public async Task A_rolled_back_node_does_not_vote_and_is_rebuilt()
    {
        var node = _nodes[2];
        await node.CrashAsync();
        Copy(node, _copies[2]);
        await node.InitializeAsync();
        // Only nodes 1 and 3 hold the second value. Node 2 has only seen that node 3 was running.
        var evidence = Path.Combine(_nodes[1].Options.DataDirectory, "PEER-RUNS");
        await Patiently.UntilAsync(
            () => File.ReadLines(evidence).Any(line => line.Split(' ') is ["3", _, "2", ..]), "node 2 saw the restart");
        await _nodes[1].CrashAsync();
        await PutAsync([_nodes[0], node], "second");
        await _nodes[0].CrashAsync();
        await node.CrashAsync();
        Copy(_copies[2], node);

        await using var second = new KvStoreServer(_nodes[1].Options, NullLoggerFactory.Instance);
        await second.StartAsync(CancellationToken.None);
        await using var restored = new KvStoreServer(node.Options, NullLoggerFactory.Instance);
        await restored.StartAsync(CancellationToken.None);

        await Patiently.UntilAsync(
            () => restored.NotReadyReason?.Contains("rolled back", StringComparison.Ordinal) == true, "it says why");
        await _nodes[0].InitializeAsync();
        await Patiently.UntilAsync(() => restored.NotReadyReason is null, "it is rebuilt");
        Assert.Equal("second", await GetAsync(_nodes));
        Assert.Contains("kvstore_rollbacks_detected_total 1", await MetricsAsync(node), StringComparison.Ordinal);
    }

    private static void Configure(SingleNode[] nodes, string token)
    {
        FounderOptions[] founders = [.. nodes.Select(FounderOf)];
        foreach (var (i, node) in nodes.Index()) node.Options = node.Options with
        {
            NodeId = (ulong)i + 1, Founders = founders, Token = token, DataGroups = 1,
            HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 500, ElectionTimeoutMaxMilliseconds = 1000,
        };
    }

    private static FounderOptions FounderOf(SingleNode node, int index) => new()
    {
        NodeId = (ulong)index + 1, ClientAddress = node.Options.ClientAddress, PeerAddress = node.Options.PeerAddress,
    };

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
