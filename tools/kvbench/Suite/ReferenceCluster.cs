using System.Diagnostics;
using KvStore.Bench.Stores;

namespace KvStore.Bench.Suite;

/// <summary>Three server processes of etcd, Valkey or the DotNext peer.</summary>
internal sealed class ReferenceCluster : IServers, IDisposable
{
    private const int EtcdPeerOffset = 10, ProbesMax = 50;
    private readonly List<Process> _nodes = [];
    private readonly Workspace _workspace;
    private readonly string _target, _directory;
    private readonly string[] _candidates;

    private ReferenceCluster(Workspace workspace, string target, string[] candidates, Func<int, string, Command> node)
    {
        (_workspace, _target, _candidates) = (workspace, target, candidates);
        _directory = Directory.CreateDirectory(workspace.PathOf(target)).FullName;
        for (var id = 1; id <= 3; id++)
        {
            var process = node(id, $"{_directory}/{id}").Start();
            // Nobody reads the log, but a full pipe would block the node.
            process.BeginOutputReadLine();
            process.BeginErrorReadLine();
            _nodes.Add(process);
        }
    }

    public IEnumerable<Process> Nodes() => _nodes;

    /// <summary>
    /// Starts three etcd nodes. With certificates, clients and peers use mutual TLS, which <see cref="AwaitLeader"/>
    /// does not support.
    /// </summary>
    public static ReferenceCluster StartEtcd(Workspace workspace, LocalCertificates? certificates = null)
    {
        var (port, scheme) = (workspace.Options.EtcdPort, certificates is null ? "http" : "https");
        var peerPort = port + EtcdPeerOffset;
        var members = string.Join(',', Enumerable.Range(1, 3).Select(id => $"n{id}={Url(peerPort, id)}"));
        var program = workspace.Options.Etcd.File;
        return new(workspace, "etcd", [Workspace.Endpoints(port)], (id, data) => new Command(program,
        [
            "--name", $"n{id}", "--data-dir", data,
            "--listen-client-urls", Url(port, id), "--advertise-client-urls", Url(port, id),
            "--listen-peer-urls", Url(peerPort, id), "--initial-advertise-peer-urls", Url(peerPort, id),
            "--initial-cluster", members, "--initial-cluster-state", "new", "--log-level", "error",
            "--quota-backend-bytes", EtcdStore.QuotaBytes, .. TlsArguments("--", id), .. TlsArguments("--peer-", id),
        ]));

        string Url(int firstPort, int id) => $"{scheme}://127.0.0.1:{firstPort + id - 1}";

        string[] TlsArguments(string prefix, int id) => certificates is null ? [] :
        [
            $"{prefix}cert-file", certificates.Node(id), $"{prefix}key-file", certificates.NodeKey(id),
            $"{prefix}trusted-ca-file", certificates.Authority, $"{prefix}client-cert-auth",
        ];
    }

    /// <summary>Starts a primary and two replicas, each of which syncs its log before it confirms a write.</summary>
    public static ReferenceCluster StartValkey(Workspace workspace)
    {
        var port = workspace.Options.ValkeyPort;
        return new(workspace, "valkey", [], (id, data) => new Command(workspace.Options.Valkey.File,
        [
            "--bind", "127.0.0.1", "--port", port + id - 1, "--dir", Directory.CreateDirectory(data).FullName,
            "--save", "", "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", 0,
            .. id == 1 ? [] : (object[])["--replicaof", "127.0.0.1", port],
        ]));
    }

    /// <summary>
    /// Starts the DotNext nodes. Only their leader answers, so each endpoint is tried separately to find it.
    /// </summary>
    public static ReferenceCluster StartDotNext(Workspace workspace) =>
        new(workspace, "dotnext", Workspace.Endpoints(workspace.Options.DotNextPort).Split(','),
            (id, data) => new Command(workspace.Checkout.DotNextPeer, id, workspace.Options.DotNextPort - 1, data));

    /// <summary>Waits until the cluster has a leader, and returns the arguments with which to reach it.</summary>
    public string[] AwaitLeader()
    {
        for (var probe = 0; probe < ProbesMax; probe++)
        {
            _workspace.Interrupted.ThrowIfCancellationRequested();
            string[] arguments =
                [.. this.TargetArguments(_target), "--endpoints", _candidates[probe % _candidates.Length]];
            var command = new Command(_workspace.Checkout.Kvbench,
                [.. arguments, "--op", "get", "--callers", 1, "--keys", 1, "--seconds", 0.1, "--warm-up-seconds", 0.1]);
            if (command.TryRun().ExitCode == 0) return arguments;
        }
        throw new BenchException($"The {_target} nodes did not elect a leader.");
    }

    public void Dispose()
    {
        foreach (var node in _nodes)
        {
            node.Kill(entireProcessTree: true);
            node.WaitForExit();
            node.Dispose();
        }
        Directory.Delete(_directory, recursive: true);
    }
}
