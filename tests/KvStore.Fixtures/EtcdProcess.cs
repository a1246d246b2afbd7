using System.Collections.Concurrent;
using System.Diagnostics;
using Grpc.Net.Client;
using KvStore.Shared.Ports;

namespace KvStore.Fixtures;

/// <summary>A real etcd with one member and an empty store, on loopback.</summary>
internal sealed class EtcdProcess : IAsyncDisposable
{
    public const string NotInstalled = "etcd is not installed; run tests/etcd/differential.sh --install as root";

    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(60);

    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-etcd-").FullName;
    private readonly PortBlock _ports = PortBlock.Claim(3);
    private readonly ConcurrentQueue<string> _log = new();
    private readonly TaskCompletionSource _serving = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Process _process;

    private EtcdProcess(string program, string[] options)
    {
        var peer = $"http://127.0.0.1:{_ports[1]}";
        (Endpoint, TlsEndpoint) = ($"http://127.0.0.1:{_ports[0]}", $"https://127.0.0.1:{_ports[2]}");
        var clients = options.Contains("--cert-file") ? $"{Endpoint},{TlsEndpoint}" : Endpoint;
        var start = new ProcessStartInfo(program,
        [
            "--data-dir", Path.Combine(_home, "data"), "--listen-client-urls", clients, "--advertise-client-urls",
            Endpoint, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster",
            $"default={peer}", "--heartbeat-interval", "20", "--election-timeout", "200", "--unsafe-no-fsync",
            .. options,
        ]) { RedirectStandardError = true };
        // Clear the environment, because etcd reads settings from ETCD_* variables. etcd refuses to run on ARM64 unless
        // ETCD_UNSUPPORTED_ARCH is set.
        start.Environment.Clear();
        start.Environment["ETCD_UNSUPPORTED_ARCH"] = "arm64";
        _process = new Process { StartInfo = start };
        _process.ErrorDataReceived += (_, line) => Observe(line.Data);
        _process.Start();
        _process.BeginErrorReadLine();
        Channel = Connect(Endpoint);
    }

    public static string? Program { get; } = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':')
        .Select(folder => Path.Combine(folder, "etcd")).FirstOrDefault(File.Exists);

    public string Endpoint { get; }

    /// <summary>The TLS endpoint, which etcd serves only if its options name a certificate.</summary>
    public string TlsEndpoint { get; }

    public GrpcChannel Channel { get; }

    /// <summary>A channel that accepts responses of any size.</summary>
    public static GrpcChannel Connect(string endpoint) => GrpcChannel.ForAddress(endpoint,
        new GrpcChannelOptions
        {
            HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true,
            MaxReceiveMessageSize = null,
        });

    public static async Task<EtcdProcess> StartAsync(params string[] options)
    {
        Assert.True(Program is not null, NotInstalled);
        var etcd = new EtcdProcess(Program, options);
        try
        {
            await etcd._serving.Task.WaitAsync(StartLimit);
            return etcd;
        }
        catch
        {
            await etcd.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        Channel.Dispose();
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
        Directory.Delete(_home, recursive: true);
        _ports.Dispose();
    }

    private void Observe(string? line)
    {
        if (_serving.Task.IsCompleted) return;
        if (line is null) _serving.SetException(new IOException($"etcd has exited:\n{string.Join('\n', _log)}"));
        else if (line.Contains("ready to serve client requests", StringComparison.Ordinal)) _serving.SetResult();
        else _log.Enqueue(line);
    }
}
