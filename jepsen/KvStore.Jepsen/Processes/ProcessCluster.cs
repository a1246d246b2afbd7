using System.Security.Cryptography;
using KvStore.Jepsen.Disks;
using KvStore.Jepsen.Network;
using KvStore.Shared.Ports;

namespace KvStore.Jepsen.Processes;

/// <summary>
/// A cluster of real node processes on this machine, each with its own ports and data directory. Disposing the cluster
/// stops everything that it started.
/// </summary>
internal sealed class ProcessCluster : IAsyncDisposable
{
    private const int UsageExitCode = 2;
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(120);
    private readonly SocketsHttpHandler _connections = new() { UseProxy = false };
    private readonly HttpClient _http;
    private readonly (NodeClock Clock, NodeTls Tls)[] _settings;
    private readonly ClusterOptions _options;
    private readonly PortBlock _ports;
    private readonly ProcessGuard _guard;
    private readonly NodeConfiguration _configuration;
    private bool _disposed;

    private ProcessCluster(ClusterOptions options)
    {
        _options = options;
        _ports = PortBlock.Claim(options.Nodes * 5);
        var all = Enumerable.Range(0, options.Nodes).Select(n => PortsOf(n)).ToList();
        _http = new HttpClient(_connections) { Timeout = TimeSpan.FromSeconds(2) };
        Certificates = options.SharedCertificates;
        var tls = options.RequiresTls || Certificates is not null ? NodeTls.Required : NodeTls.Off;
        _settings = [.. all.Select(_ => (NodeClock.Right, tls))];
        if (options.Kvctl is { } kvctl)
            Certificates = new ClusterCertificates(kvctl, Path.Combine(options.Directory, "certs"));
        _configuration =
            new NodeConfiguration(Guid.NewGuid().ToString("N"), all, options, Certificates);
        _guard = new ProcessGuard();
        Network = options.Wiring == NetworkMode.Proxies
            ? new ProxyNetwork(all, options.Regions) { Processes = ProcessIds } : null;
        Nodes = [
            .. all.Select(
                (ports, n) =>
                    new NodeProcess(n + 1, options.Server, Path.Combine(HomeOf(n), "node.json"),
                        Path.Combine(HomeOf(n), "log"), ports, _guard) 
        {
            Environment = options.Environment,
            Machine = options.Wiring == NetworkMode.Packets ? PacketNetwork.CommandOn(n) : [],
        })];
        Disks = [.. all.Select((_, n) => NodeDisk.Of(options.Disk, HomeOf(n)))];
    }

    public IReadOnlyList<NodeProcess> Nodes { get; }

    /// <summary>The disk of each node, in the order of <see cref="Nodes"/>.</summary>
    public IReadOnlyList<INodeDisk> Disks { get; }

    /// <inheritdoc cref="ClusterOptions.Regions"/>
    public RegionLayout? Regions => _options.Regions;

    /// <summary>The proxy network, or null if the cluster uses no proxies.</summary>
    public ProxyNetwork? Network { get; }

    /// <summary>The network of namespaces, or null if the nodes share this process's network.</summary>
    public PacketNetwork? Packets { get; private set; }

    /// <summary>The certificates, or null if the cluster never uses TLS.</summary>
    public ClusterCertificates? Certificates { get; }

    /// <summary>Whether all nodes accept TLS.</summary>
    public bool TakesTls => Array.TrueForAll(_settings, node => node.Tls != NodeTls.Off);

    /// <summary>The addresses to which clients connect, without a scheme.</summary>
    public IReadOnlyList<string> Endpoints => [.. Nodes.Select(n => $"{n.Ports.Host}:{n.Ports.Client}")];

    /// <summary>Writes the configuration files, starts all nodes, and waits until they are ready.</summary>
    public static async Task<ProcessCluster> StartAsync(ClusterOptions options, CancellationToken cancellationToken)
    {
        var cluster = new ProcessCluster(options);
        try
        {
            if (options.Wiring == NetworkMode.Packets)
                cluster.Packets = await PacketNetwork.CreateAsync(options.Nodes);
            for (var n = 0; n < options.Nodes; n++)
            {
                Directory.CreateDirectory(cluster.HomeOf(n));
                await cluster.Disks[n].CreateAsync(cancellationToken);
                cluster.SetClock(n, options.Clock?.Invoke(n) ?? NodeClock.Right);
                if (options.IsEncrypted) cluster.ChangeMasterKey(n);
            }

            if (cluster.Certificates is { } certificates)
            {
                if (options.SharedCertificates is null) await certificates.CreateAsync(cluster.Nodes);
                cluster._connections.SslOptions = certificates.Trust();
            }

            foreach (var node in cluster.Nodes) node.Start();
            await cluster.WaitReadyAsync(cancellationToken);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Sets the clock of the node with the given zero-based index, effective from its next start.</summary>
    public void SetClock(int n, NodeClock clock) => Configure(n, clock, _settings[n].Tls);

    /// <summary>Sets the TLS mode of the node with the given zero-based index. The node must be down.</summary>
    public void SetTls(int n, NodeTls tls) => Configure(n, _settings[n].Clock, tls);

    /// <summary>Gives a node a new master key from its next start, and returns the key's id.</summary>
    public string ChangeMasterKey(int n)
    {
        var key = RandomNumberGenerator.GetBytes(32);
        var file = Path.Combine(_options.Directory, $"master-{Guid.NewGuid():N}.key");
        File.WriteAllText(file, Convert.ToBase64String(key));
        _configuration.KeyFiles[n] = (file, _configuration.KeyFiles.GetValueOrDefault(n).Current ?? "");
        Configure(n, _settings[n].Clock, _settings[n].Tls);
        return Convert.ToHexStringLower(SHA256.HashData(key))[..16];
    }

    /// <summary>Waits until every running node answers /readyz with 200.</summary>
    /// <exception cref="TimeoutException">A node did not become ready. The message includes its last response and the
    /// end of its log.</exception>
    /// <exception cref="InvalidOperationException">A node exited unexpectedly.</exception>
    /// <exception cref="UsageException">A node rejected its settings, such as the name of a planted bug.</exception>
    public async Task WaitReadyAsync(CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(ReadyTimeout);
        foreach (var node in Nodes)
        {
            var last = "no answer";
            var scheme = _settings[node.Id - 1].Tls == NodeTls.Off ? "http" : "https";
            while (true)
            {
                if (node is { EndedByItself: true, ExitCode: UsageExitCode })
                    throw new UsageException($"node {node.Id} rejected its settings: {node.LastLine()}");
                if (node.EndedByItself)
                    throw new InvalidOperationException(
                        $"node {node.Id} exited unexpectedly (exit code {node.ExitCode}):\n{node.LogTail()}");
                if (!node.IsRunning) break;
                try
                {
                    if (await Readiness.MissingAsync(_http,
                        new Uri($"{scheme}://{node.Ports.Host}:{node.Ports.Http}/readyz"),
                        limit.Token) is not { } missing)
                        break;
                    last = missing;
                }
                catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
                {
                    if (limit.IsCancellationRequested)
                        throw new TimeoutException(
                            $"node {node.Id} is not ready after {ReadyTimeout.TotalSeconds} s: "
                            + $"{last}\n{node.LogTail()}");
                    last = "did not answer within 2 s";
                }

                await Task.Delay(20, cancellationToken);
            }
        }
    }

    /// <summary>
    /// Restores the proxy links, resumes paused nodes and restarts killed nodes. Does not wait until they are ready.
    /// </summary>
    public void Heal()
    {
        Network?.Heal();
        foreach (var node in Nodes)
        {
            node.Resume();
            if (!node.IsRunning && !node.EndedByItself) node.Start();
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_disposed) return;
        _disposed = true;
        // Release the disks first, because a process that is blocked on a stalled disk cannot be killed.
        foreach (var disk in Disks) await disk.ReleaseAsync();
        foreach (var node in Nodes) node.Kill();
        foreach (var disk in Disks) await disk.DisposeAsync();
        if (Network is not null) await Network.DisposeAsync();
        if (Packets is not null) await Packets.DisposeAsync();
        _guard.Dispose();
        _ports.Dispose();
        _http.Dispose();
        _connections.Dispose();
    }

    /// <summary>Deletes the data, configuration files and logs. Call this only after disposing the cluster.</summary>
    public void Wipe() => Directory.Delete(_options.Directory, recursive: true);

    private void Configure(int n, NodeClock clock, NodeTls tls)
    {
        _settings[n] = (clock, tls);
        _configuration.Write(Nodes[n].ConfigurationFile, n, Disks[n].DataDirectory, clock, tls);
    }

    private List<int?> ProcessIds() => [.. Nodes.Select(node => node.IsRunning ? node.ProcessId : (int?)null)];

    private string HomeOf(int n) => Path.Combine(_options.Directory, $"node-{n + 1}");

    private NodePorts PortsOf(int n)
    {
        var first = n * 5;
        return _options.Wiring == NetworkMode.Proxies
            ? new NodePorts(_ports[first], _ports[first + 1], _ports[first + 2], _ports[first + 3], _ports[first + 4])
            : new NodePorts(_ports[first], _ports[first + 1], _ports[first], _ports[first + 1], _ports[first + 4])
            {
                Host = _options.Wiring == NetworkMode.Packets ? PacketNetwork.AddressOf(n) : "127.0.0.1",
            };
    }
}
