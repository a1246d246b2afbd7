using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Client;

namespace KvStore.Bench.Suite;

/// <summary>Three KvStore nodes, started with <c>kvctl local up</c>.</summary>
internal sealed class LocalCluster : IServers, IDisposable
{
    private const int TransferAttemptsMax = 20;
    private readonly Checkout _checkout;
    private readonly string[] _access;
    private readonly KvClientOptions _clientOptions;
    private readonly Dictionary<string, object> _settings;

    private LocalCluster(Workspace workspace, Checkout checkout, int port, bool secure,
        Dictionary<string, object> settings)
    {
        (_checkout, _settings, BasePort) = (checkout, settings, port);
        DataDirectory = workspace.PathOf($"kvstore-{port}");
        string[] endpoints = ["--endpoints", Workspace.Endpoints(port)];
        _access = secure ? ["--profile", $"{DataDirectory}/profile.json"] : endpoints;
        Endpoints = Workspace.Endpoints(port).Split(',');
        Certificates = new LocalCertificates($"{DataDirectory}/certs");
        LoadArguments =
            secure ? [.. endpoints, "--ca", Certificates.Authority, "--cert", Certificates.Client] : endpoints;
        _clientOptions = !secure ? new() : new()
        {
            AuthorityFile = Certificates.Authority, CertificateFile = Certificates.Client,
            KeyFile = Certificates.ClientKey,
        };
    }

    public int BasePort { get; }

    public string DataDirectory { get; }

    public string[] Endpoints { get; }

    /// <summary>The cluster's certificate files, which exist only if the cluster is secure.</summary>
    public LocalCertificates Certificates { get; }

    /// <summary>The arguments with which <c>kvbench</c> connects.</summary>
    public string[] LoadArguments { get; }

    public static LocalCluster Start(Workspace workspace, Checkout checkout, int port, bool secure = false,
        Dictionary<string, object>? settings = null)
    {
        var cluster = new LocalCluster(workspace, checkout, port, secure, settings ?? []);
        try
        {
            cluster.Local(["up", "--base-port", port, .. secure ? (object[])["--secure"] : []]);
            cluster.PlaceLeaders(workspace.Options.Leaders);
            if (secure) cluster.Kvctl("user", "init", "kvctl").Run();
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Starts a cluster of only one node, which serves clients on <paramref name="port"/>.</summary>
    public static LocalCluster StartSingle(Workspace workspace, int port, Dictionary<string, object> settings) =>
        StartWith(workspace, port, settings, "--nodes", 1);

    /// <summary>
    /// Starts a cluster with additional options for <c>kvctl local up</c>. Unlike <c>Start</c>, it does not transfer
    /// any leadership.
    /// </summary>
    public static LocalCluster StartWith(Workspace workspace, int port, Dictionary<string, object> settings,
        params object[] options)
    {
        var cluster = new LocalCluster(workspace, workspace.Checkout, port, secure: false, settings);
        try
        {
            cluster.Local(["up", "--base-port", port, .. options]);
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Returns the arguments with which <c>kvbench</c> measures the target "session" or "unary".</summary>
    public string[] Target(string target) => [.. this.TargetArguments(target), .. LoadArguments];

    public Task<KvClient> ConnectAsync() => KvClient.ConnectAsync(Endpoints, _clientOptions);

    /// <summary>
    /// Describes the key exchange of a secure cluster, which dominates the cost of a connection and depends on the
    /// machine's OpenSSL configuration. .NET uses the same configuration, but does not report the choice.
    /// </summary>
    public string FindKeyExchange()
    {
        // Another OpenSSL on the PATH, such as conda's, has its own configuration.
        const string Script = "PATH=/usr/bin:$PATH openssl s_client -brief \"$@\" </dev/null";
        var (_, _, log) = new Command("sh", "-c", Script, "sh", "-connect", Endpoints[0], "-CAfile",
            Certificates.Authority, "-cert", Certificates.Client, "-key", Certificates.ClientKey).TryRun();
        return Regex.Match(log, "(?:Temp Key|TLS1.3 group): (.+)") is { Success: true } found
            ? $"the key exchange {found.Groups[1]}" : "a key exchange that the openssl program did not report";
    }

    public void Local(params object[] arguments)
    {
        var command = new Command(_checkout.Kvctl, ["local", .. arguments, "--directory", DataDirectory])
        {
            // Benchmarks measure the segment size of production, not the smaller one of a local cluster.
            Variables = { ["KVSTORE_SERVER"] = _checkout.Server, ["KVSTORE_WalSegmentMebibytes"] = "64" },
        };
        foreach (var (name, value) in _settings) command.Variables[$"KVSTORE_{name}"] = $"{value}";
        command.Run();
    }

    public IEnumerable<Process> Nodes() =>
        JsonNode.Parse(File.ReadAllText($"{DataDirectory}/cluster.json"))!["Nodes"]!.AsArray()
            .Select(node => Process.GetProcessById((int)node!["ProcessId"]!));

    public void Dispose()
    {
        if (Directory.Exists(DataDirectory)) Local("down", "--wipe");
    }

    public Command Kvctl(params object[] arguments) => new(_checkout.Kvctl, [.. _access, .. arguments]);

    /// <summary>
    /// Transfers the leadership of groups until it matches the placement. The cost of an operation depends on which
    /// nodes lead, so runs are comparable only with the same placement.
    /// </summary>
    public void PlaceLeaders(LeaderPlacement placement) => PlaceLeaders(group => (group - 1) % (int)placement + 1);

    public void PlaceLeaders(Func<int, int> leaderOfGroup)
    {
        var lastError = "";
        for (var attempt = 0; attempt < TransferAttemptsMax; attempt++)
        {
            var transfers = (
                from range in JsonNode.Parse(Kvctl("-o", "json", "cluster", "map").Run())!.AsArray()
                let id = (int)range!["group"]!
                let wanted = leaderOfGroup(id)
                // During an election, the leader is not a number.
                where $"{range["leader"]}" != $"{wanted}"
                select (id, wanted)).Distinct().ToList();
            if (transfers.Count == 0) return;
            foreach (var (group, node) in transfers) lastError = Kvctl("transfer", group, node).TryRun().Errors;
        }
        throw new BenchException($"The leaders could not be placed as --leaders asks. {lastError}");
    }
}
