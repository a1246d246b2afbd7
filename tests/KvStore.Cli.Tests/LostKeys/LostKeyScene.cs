using System.Text;
using System.Text.Json.Nodes;
using KvStore.Cli.Tests.SimulatedBackups;
using KvStore.Client;
using KvStore.Simulation.MemoryStorage;
using KvStore.Simulation.World;
using KvStore.Storage.Engine;

namespace KvStore.Cli.Tests.LostKeys;

/// <summary>Three servers and a client in virtual time, whose keys a test corrupts on all replicas.</summary>
internal sealed class LostKeyScene : IDisposable
{
    /// <summary>The time after which the replicas have stopped expecting an intact copy.</summary>
    private static readonly TimeSpan RepairTime = TimeSpan.FromSeconds(15);

    /// <summary>The limit for calls that wait neither for a repair nor for their deadline.</summary>
    private static readonly TimeSpan PromptTime = TimeSpan.FromSeconds(1);

    private readonly VirtualConnection _connection;
    private readonly List<MemoryRecordStore> _stores = [];

    public LostKeyScene(int dataGroups = 1)
    {
        _connection = new(seed: 1, nodes: 3, options => options with { DataGroups = dataGroups });
        World.Loggers = _ => Log;
        foreach (var node in World.Nodes)
        {
            node.Crash();
            node.RecordStores = inner => new ListedStores(inner, _stores);
            node.Start();
        }

        World.WaitUntilReady();
    }

    public VirtualCluster World => _connection.World;

    /// <summary>The log of all nodes.</summary>
    public FakeLoggerFactory Log { get; } = new();

    public KvClient Client => _connection.Client;

    public void Run(Func<Task> calls) => _connection.Run(calls);

    public void RunPromptly(Func<Task> calls)
    {
        var began = World.Clock.Now;
        Run(calls);
        Assert.InRange(World.Clock.Now - began, TimeSpan.Zero, PromptTime);
    }

    /// <summary>Corrupts the key's newest record on all nodes, and lets their repairs fail.</summary>
    public void Lose(string key)
    {
        World.RunFor(TimeSpan.FromSeconds(1));
        var bytes = Encoding.UTF8.GetBytes(key);
        foreach (var store in _stores)
        {
            var versions = store.Records.FindAll(each => each.Record.AsSpan().IndexOf(bytes) >= 0);
            if (versions.Count > 0) store.Lose(versions.MaxBy(each => each.Id.Revision.Value).Id);
        }

        foreach (var node in World.Nodes)
            Assert.Throws<Node.NodeException>(() => World.Get(key, Node.ReadConsistency.Stale, node));
        World.RunFor(RepairTime);
    }

    public void AssertListedAsLost(string key) => Run(async () =>
    {
        var lost = await Client.Cluster.LostKeys.ListAsync(World.RangeOf(key).Group.Value);
        Assert.Equal(key, Assert.Single(lost.Keys).Key.ToString());
    });

    /// <summary>Sends a request to the first node, and returns its response, or null if that has no content.</summary>
    public async Task<JsonNode?> SendAsync(HttpMethod method, string path, string body = "")
    {
        using var request = new HttpRequestMessage(method, $"http://127.0.0.1/v1/keyspaces/default/{path}");
        request.Content = new StringContent(body);
        using var response = await _connection.HttpOf(World.Nodes[0]).SendAsync(request, CancellationToken.None);

        var text = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, text);
        return text.Length == 0 ? null : JsonNode.Parse(text);
    }

    public void Dispose()
    {
        _connection.Dispose();
        Log.Dispose();
    }

    private sealed class ListedStores(IRecordStoreFactory inner, List<MemoryRecordStore> opened) : IRecordStoreFactory
    {
        public IRecordStore Open(string directory)
        {
            opened.Add((MemoryRecordStore)inner.Open(directory));
            return opened[^1];
        }
    }
}
