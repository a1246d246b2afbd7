using KvStore.Server;
using KvStore.Server.Configuration;
using KvStore.Storage.FileSystem;

namespace KvStore.Fixtures;

/// <summary>A cluster of several nodes in this process.</summary>
public sealed class SomeNodes : IAsyncDisposable
{
    private readonly SingleNode[] _homes;
    private readonly SortedDictionary<ulong, KvStoreServer> _servers = [];

    private SomeNodes(int count) => _homes = [.. Enumerable.Range(0, count).Select(_ => new SingleNode())];

    public IReadOnlyList<string> Endpoints => [.. _homes.Select(home => home.Endpoint)];

    /// <summary>The nodes that are running.</summary>
    public IReadOnlyCollection<KvStoreServer> Servers => _servers.Values;

    public static Task<SomeNodes> StartAsync(int count, int replicas,
        Func<KvStoreServerOptions, KvStoreServerOptions>? adjust = null) => StartAsync(
            count, replicas, [.. Enumerable.Range(0, count).Select(_ => FileSystems.ForThisPlatform())], adjust);

    /// <summary>Starts a cluster on file systems that the test supplies, one per node.</summary>
    internal static async Task<SomeNodes> StartAsync(int count, int replicas, IFileSystem[] disks,
        Func<KvStoreServerOptions, KvStoreServerOptions>? adjust = null)
    {
        var nodes = new SomeNodes(count);
        var founders = SingleNode.FoundersOf(nodes._homes);
        for (var i = 0; i < founders.Length; i++) nodes._homes[i].Options = nodes._homes[i].Options with
        {
            NodeId = (ulong)i + 1, Founders = founders, ReplicasPerGroup = replicas,
            // Tests rely on the initial placement, and balancing would add groups while they run.
            BalanceNewCluster = false,
            // Disable background scrubbing, which could repair a corrupt file before a test has checked it.
            ScrubIntervalSeconds = 0,
            // Long timeouts keep a busy machine from causing elections.
            HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 500, ElectionTimeoutMaxMilliseconds = 1000,
        };
        foreach (var home in nodes._homes) home.Options = adjust?.Invoke(home.Options) ?? home.Options;
        var servers =
            await Task.WhenAll(nodes._homes.Select((home, i) => SingleNode.StartAsync(home.Options, disks[i])));
        foreach (var (i, server) in servers.Index()) nodes._servers.Add((ulong)i + 1, server);
        return nodes;
    }

    public string DataDirectory(ulong id) => _homes[id - 1].Options.DataDirectory;

    public string HttpAddress(ulong id) => _homes[id - 1].Options.HttpAddress;

    public KvStoreServer Server(ulong id) => _servers[id];

    /// <summary>Stops a node without notifying the other nodes.</summary>
    public async Task EndAsync(ulong id)
    {
        _servers.Remove(id, out var server);
        await server!.DisposeAsync();
    }

    /// <summary>Starts one node again, after <see cref="EndAsync"/> has stopped it.</summary>
    public async Task RestartAsync(ulong id) => _servers.Add(id, await SingleNode.StartAsync(_homes[id - 1].Options));

    /// <summary>Starts all nodes again, after <see cref="EndAsync"/> has stopped each of them.</summary>
    public async Task RestartAsync()
    {
        var servers = await Task.WhenAll(_homes.Select(home => SingleNode.StartAsync(home.Options)));
        foreach (var (i, server) in servers.Index()) _servers.Add((ulong)i + 1, server);
    }

    /// <summary>Starts a stopped node again, without waiting until it is ready.</summary>
    public async Task RelaunchAsync(ulong id) => _servers.Add(id, await SingleNode.LaunchAsync(_homes[id - 1].Options));

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers.Values) await server.DisposeAsync();
        foreach (var home in _homes) await home.DisposeAsync();
    }
}
