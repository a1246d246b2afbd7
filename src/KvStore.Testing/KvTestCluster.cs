using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Server.Configuration;
using KvStore.Shared.Ports;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Testing;

/// <summary>
/// A real cluster that runs inside the test process, on free loopback ports and in a temporary directory. Clusters are
/// independent of each other, so tests can run in parallel. Thread-safe.
/// </summary>
/// <example>
/// <code>
/// await using var cluster = await KvTestCluster.StartAsync();
/// await cluster.Client.PutAsync("greeting", "hello");
/// </code>
/// </example>
public sealed class KvTestCluster : IAsyncDisposable
{
    private const int PortsPerNode = 3;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly KvTestClusterOptions _options;
    private readonly ConcurrentQueue<KvClient> _clients = [];
    private readonly List<KvTestNode> _nodes = [];
    private readonly PortBlock _ports;
    private readonly string _directory;
    private int _disposed;

    private KvTestCluster(KvTestClusterOptions options)
    {
        _options = options;
        _ports = PortBlock.Claim(options.Nodes * PortsPerNode);
        _directory = Directory.CreateTempSubdirectory("kvstore-test-").FullName;
    }

    /// <summary>A client of the cluster, which is disposed with it.</summary>
    public KvClient Client { get; private set; } = null!;

    /// <summary>The nodes in the order of their ids, including those that are down.</summary>
    public IReadOnlyList<KvTestNode> Nodes => _nodes;

    /// <summary>The URLs at which clients reach the nodes.</summary>
    public IReadOnlyList<string> Endpoints => [.. _nodes.Select(node => node.Endpoint)];

    /// <summary>The connection string for the application under test: the endpoints, separated by commas.</summary>
    public string ConnectionString => string.Join(',', Endpoints);

    internal bool IsDisposed => _disposed != 0;

    /// <summary>Starts a cluster and waits until all its nodes are ready.</summary>
    /// <param name="nodes">The number of nodes, from 1 to <see cref="KvTestClusterOptions.NodesMax"/>.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <inheritdoc cref="StartAsync(KvTestClusterOptions, CancellationToken)" path="/exception"/>
    [OverloadResolutionPriority(-1)]
    public static Task<KvTestCluster> StartAsync(int nodes = 1, CancellationToken cancellationToken = default) =>
        StartAsync(new KvTestClusterOptions { Nodes = nodes }, cancellationToken);

    /// <summary>Starts a cluster with the given settings and waits until all its nodes are ready.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The number of nodes is outside its limits.</exception>
    /// <exception cref="ConfigurationException">A setting of a node is invalid.</exception>
    /// <exception cref="TimeoutException">A node was not ready within
    /// <see cref="KvTestClusterOptions.Timeout"/>.</exception>
    public static async Task<KvTestCluster> StartAsync(KvTestClusterOptions options,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfLessThan(options.Nodes, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.Nodes, KvTestClusterOptions.NodesMax);
        var cluster = new KvTestCluster(options);
        try
        {
            await cluster.StartNodesAsync(cancellationToken).ConfigureAwait(false);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Creates another client with its own connections, for example to simulate a second instance of an application. It
    /// is disposed with the cluster.
    /// </summary>
    /// <param name="configure">Changes the options, after <see cref="KvTestClusterOptions.ConfigureClient"/>.</param>
    public KvClient CreateClient(Action<KvClientOptions>? configure = null)
    {
        ObjectDisposedException.ThrowIf(_disposed != 0, this);
        var options = new KvClientOptions
        {
            Timeout = _options.Timeout, ConnectTimeout = _options.Timeout, LoggerFactory = _options.LoggerFactory,
        };
        _options.ConfigureClient?.Invoke(options);
        configure?.Invoke(options);
        var client = KvClient.Create(Endpoints, options);
        _clients.Enqueue(client);
        return client;
    }

    /// <summary>Creates an empty keyspace, so that tests can share the cluster. Dispose it after the test.</summary>
    public async Task<KvTestKeyspace> CreateKeyspaceAsync(CancellationToken cancellationToken = default) => new(this,
        await Client.Keyspaces.CreateAsync($"test-{Guid.NewGuid():N}", new() { OwnLocks = true }, cancellationToken)
            .ConfigureAwait(false));

    /// <summary>
    /// Returns the running node that leads the range of a key, and waits for an election if necessary. Killing that
    /// node forces a failover.
    /// </summary>
    /// <param name="key">The full key, including any prefix of a client. It does not have to exist.</param>
    /// <param name="keyspace">The key's keyspace. Locks and elections belong to <c>system</c>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    /// <exception cref="TimeoutException">The range had no leader within
    /// <see cref="KvTestClusterOptions.Timeout"/>.</exception>
    public async Task<KvTestNode> LeaderOfAsync(KvBytes key, string keyspace = "default",
        CancellationToken cancellationToken = default)
    {
        var started = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(started) <= _options.Timeout)
        {
            var map = await Client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
            var range = map.Ranges.FirstOrDefault(range => range.Keyspace == keyspace && Contains(range.Keys, key))
                ?? throw new KvNotFoundException($"The keyspace '{keyspace}' does not exist.");
            var leader = map.Groups.First(group => group.Id == range.Group).Leader;
            if (_nodes.Find(node => node.Id == leader && node.IsRunning) is { } found) return found;
            await Task.Delay(PollInterval, cancellationToken).ConfigureAwait(false);
        }
        throw new TimeoutException($"The range of '{key}' had no leader within {_options.Timeout.TotalSeconds} s.");
    }

    /// <summary>Disposes the clients, kills the nodes and deletes their data.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0) return;
        using (_ports)
        {
            foreach (var client in _clients) await client.DisposeAsync().ConfigureAwait(false);
            await Task.WhenAll(_nodes.Select(node => node.DisposeAsync())).ConfigureAwait(false);
            Directory.Delete(_directory, recursive: true);
        }
    }

    private async Task StartNodesAsync(CancellationToken cancellationToken)
    {
        FounderOptions[] founders = [.. Enumerable.Range(0, _options.Nodes).Select(index => new FounderOptions
        {
            NodeId = (ulong)index + 1, ClientAddress = Address(index, 0), PeerAddress = Address(index, 1),
        })];
        var loggers = _options.LoggerFactory ?? NullLoggerFactory.Instance;
        for (var index = 0; index < founders.Length; index++)
            _nodes.Add(new KvTestNode(SettingsOf(index, founders), loggers, _options.Timeout));
        await Task.WhenAll(_nodes.Select(node => node.StartAsync(cancellationToken))).ConfigureAwait(false);
        foreach (var node in _nodes) await node.WaitUntilReadyAsync(cancellationToken).ConfigureAwait(false);
        Client = CreateClient();
    }

    private KvStoreServerOptions SettingsOf(int index, FounderOptions[] founders)
    {
        var settings = new KvStoreServerOptions
        {
            NodeId = founders[index].NodeId,
            Founders = founders,
            // The token determines the cluster id, so a client of an earlier cluster on these ports is refused.
            Token = Path.GetFileName(_directory),
            DataDirectory = Path.Combine(_directory, $"node{index + 1}"),
            ClientAddress = founders[index].ClientAddress,
            PeerAddress = founders[index].PeerAddress,
            HttpAddress = Address(index, 2),
            ReplicaLoops = 1,
            WalSegmentMebibytes = 4,
            DiskReserveMebibytes = 1,
        };
        // A single node cannot start an unnecessary election against a healthy leader, so its timeouts can be short.
        if (founders.Length == 1)
            settings = settings with
            {
                HeartbeatMilliseconds = 50, ElectionTimeoutMinMilliseconds = 100, ElectionTimeoutMaxMilliseconds = 150,
            };
        return _options.ConfigureNode?.Invoke(settings) ?? settings;
    }

    private string Address(int node, int port) => $"127.0.0.1:{_ports[(node * PortsPerNode) + port]}";

    private static bool Contains(KvRange range, KvBytes key) => key.Span.SequenceCompareTo(range.Start.Span) >= 0
        && (range.End.Length == 0 || key.Span.SequenceCompareTo(range.End.Span) < 0);
}
