using KvStore.Client;
using KvStore.Jepsen.Processes;
using KvStore.Server.Configuration;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>An in-process single-node cluster with real sockets and a real disk.</summary>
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
    public ILoggerFactory? Loggers { get; set; }

    /// <summary>The server, which is available only while the node runs.</summary>
    public KvStoreServer Server => _server!;

    public string Endpoint => $"http://{Options.ClientAddress}";

    public async Task InitializeAsync() => _server = await StartAsync(Options, FileSystems.ForThisPlatform(), Loggers);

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
    public static Task<KvStoreServer> StartAsync(KvStoreServerOptions options) =>
        StartAsync(options, FileSystems.ForThisPlatform());

    /// <summary>Starts a node on a file system that the test supplies, and waits until it serves.</summary>
    internal static async Task<KvStoreServer> StartAsync(KvStoreServerOptions options, IFileSystem disk,
        ILoggerFactory? loggers = null, TimeProvider? wallClock = null)
    {
        var server =
            new KvStoreServer(options, loggers ?? NullLoggerFactory.Instance, null, wallClock ?? TimeProvider.System)
            {
                Files = disk,
            };
        try
        {
            await server.StartAsync(CancellationToken.None);
            await Patiently.UntilAsync(() => server.NotReadyReason is null, "the node is ready");
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }
}
