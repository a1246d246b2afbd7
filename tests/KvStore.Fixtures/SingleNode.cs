using KvStore.Client;
using KvStore.Server;
using KvStore.Server.Configuration;
using KvStore.Shared.Ports;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Fixtures;

/// <summary>
/// A node with its own ports and data directory, which runs in the test's process or as a separate process. By default
/// it forms a cluster by itself.
/// </summary>
public sealed class SingleNode : IAsyncLifetime
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-server-").FullName;
    private readonly PortBlock _ports = PortBlock.Claim(5);
    private KvStoreServer? _server;

    public SingleNode()
    {
        Options = new KvStoreServerOptions
        {
            DataDirectory = Path.Combine(_home, "data"),
            ClientAddress = $"127.0.0.1:{_ports[0]}",
            PeerAddress = $"127.0.0.1:{_ports[1]}",
            HttpAddress = $"127.0.0.1:{_ports[2]}",
            HeartbeatMilliseconds = 20,
            ElectionTimeoutMinMilliseconds = 60,
            ElectionTimeoutMaxMilliseconds = 120,
            WalSegmentMebibytes = 4,
            DiskReserveMebibytes = 1,
        };
    }

    public KvStoreServerOptions Options { get; set; }

    /// <summary>A reserved address that neither the node nor any other test uses.</summary>
    public string SpareAddress => $"127.0.0.1:{_ports[3]}";

    /// <summary>A second reserved address.</summary>
    public string OtherSpareAddress => $"127.0.0.1:{_ports[4]}";

    /// <summary>The loggers that the node uses from its next start on. Null disables logging.</summary>
    public ILoggerFactory? Loggers { get => Host.Loggers; set => Host.Loggers = value; }

    /// <summary>The disk, clocks and limits that the node uses from its next start on.</summary>
    internal NodeHost Host { get; } = new();

    /// <summary>The server, which is available only while the node runs.</summary>
    public KvStoreServer Server => _server!;

    public string Endpoint => $"http://{Options.ClientAddress}";

    public async Task InitializeAsync() => _server = await Host.StartAsync(Options);

    /// <summary>
    /// Starts a process with this node's addresses, directory and disk sizes. Other settings come from the arguments.
    /// </summary>
    internal ServerProgram LaunchProcess(string[] arguments, Dictionary<string, string>? environment = null) => new(
    [
        $"--DataDirectory={Options.DataDirectory}", $"--ClientAddress={Options.ClientAddress}",
        $"--PeerAddress={Options.PeerAddress}", $"--HttpAddress={Options.HttpAddress}",
        $"--WalSegmentMebibytes={Options.WalSegmentMebibytes}",
        $"--DiskReserveMebibytes={Options.DiskReserveMebibytes}", .. arguments,
    ], environment);

    /// <summary>Lists the nodes as the initial members of one cluster, with ids from 1.</summary>
    public static FounderOptions[] FoundersOf(params SingleNode[] nodes) =>
    [
        .. nodes.Select((node, i) => new FounderOptions
        {
            NodeId = (ulong)i + 1, ClientAddress = node.Options.ClientAddress, PeerAddress = node.Options.PeerAddress,
        }),
    ];

    /// <summary>Connects a client whose timeouts are long enough for a busy machine.</summary>
    /// <param name="time">The client's clock, or null for the system clock.</param>
    /// <param name="transport">The transport for the client's operations.</param>
    public Task<KvClient> ConnectAsync(TimeProvider? time = null, KvTransport transport = KvTransport.Session) =>
        ConnectAsync([Endpoint], time, transport);

    /// <inheritdoc cref="ConnectAsync(TimeProvider?, KvTransport)"/>
    public static Task<KvClient> ConnectAsync(IEnumerable<string> endpoints, TimeProvider? time = null,
        KvTransport transport = KvTransport.Session) =>
        KvClient.ConnectAsync(endpoints,
            new KvClientOptions
            {
                ConnectTimeout = Patiently.Limit, Timeout = Patiently.Limit, TimeProvider = time ?? TimeProvider.System,
                Transport = transport,
            });

    public async Task DisposeAsync()
    {
        await StopAsync();
        Directory.Delete(_home, recursive: true);
        _ports.Dispose();
    }

    public async Task StopAsync()
    {
        if (_server is null) return;
        await _server.StopAsync(CancellationToken.None);
        await _server.DisposeAsync();
        _server = null;
    }

    /// <summary>
    /// Stops the node without notifying its clients, which is as close to a crash as an in-process node allows.
    /// </summary>
    public async Task CrashAsync()
    {
        if (_server is not null) await _server.DisposeAsync();
        _server = null;
    }

    /// <summary>Starts a node and waits until it serves.</summary>
    public static Task<KvStoreServer> StartAsync(KvStoreServerOptions options) => new NodeHost().StartAsync(options);

    /// <summary>Starts a node on a file system that the test supplies, and waits until it serves.</summary>
    internal static Task<KvStoreServer> StartAsync(KvStoreServerOptions options, IFileSystem disk,
        ILoggerFactory? loggers = null, TimeProvider? wallClock = null) =>
        new NodeHost { Disk = disk, Loggers = loggers, WallClock = wallClock }.StartAsync(options);

    /// <inheritdoc cref="NodeHost.LaunchAsync"/>
    public static Task<KvStoreServer> LaunchAsync(KvStoreServerOptions options, ILoggerFactory? loggers = null,
        CancellationToken cancellationToken = default) =>
        new NodeHost { Loggers = loggers }.LaunchAsync(options, cancellationToken);
}
