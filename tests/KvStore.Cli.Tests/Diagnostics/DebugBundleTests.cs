using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using Google.Protobuf;
using KvStore.Cli.Bundles;
using KvStore.Cli.Tests.Storages;
using KvStore.Client;
using KvStore.Client.Internal;
using KvStore.Client.Users;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;
using KvStore.Server.Configuration;

namespace KvStore.Cli.Tests.Diagnostics;

public sealed class DebugBundleTests : IAsyncLifetime
{
    /// <summary>
    /// The test stores secrets, values and key names that contain this word, to detect whether they leak into a bundle.
    /// </summary>
    private const string Planted = "planted";
    private const string Password = $"{Planted}-password";

    private readonly SingleNode[] _nodes = [new(), new()];
    private readonly TestAuthority _authority = new();
    private readonly LineLog _log = new();
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-bundle-").FullName;
    private readonly Dictionary<string, string> _environment = new()
    {
        ["AWS_ACCESS_KEY_ID"] = $"{Planted}-key-id", ["AWS_SECRET_ACCESS_KEY"] = $"{Planted}-s3-secret",
        ["AWS_SESSION_TOKEN"] = $"{Planted}-s3-session", ["KVCTL_PASSWORD"] = Password,
    };

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var node in _nodes) await node.CrashAsync();
        foreach (var node in _nodes) await node.DisposeAsync();
        _authority.Dispose();
        Directory.Delete(_home, recursive: true);
    }

    [Fact]
    public async Task A_secured_cluster_without_a_quorum_yields_a_bundle_without_secrets_values_or_keys()
    {
        var signInToken = await StartAndPlantAsync();
        var complete = await BundleAsync("complete", "root");
        Assert.Equal("", complete.Run.Error);
        Assert.Contains("\"threshold_ms\": 1,", complete.Files["slow-calls.json"], StringComparison.Ordinal);
        string[] parts = ["log.txt", "map.json", "metrics.txt", "settings.json", "status.json"];
        Assert.Equal([.. parts.Select(part => $"node-1/{part}"), .. parts.Select(part => $"node-2/{part}")],
            complete.Files.Keys.Where(name => name.Contains('/')));

        // Without a quorum, the restarted node cannot confirm its list of users, and can report only what is on its
        // disk.
        foreach (var node in _nodes) await node.CrashAsync();
        await using var survivor = await SingleNode.LaunchAsync(_nodes[0].Options, _log);
        var (run, files) = await BundleAsync("without-quorum", "root");
        Assert.Matches(@"^kvctl: node 2 \(127.0.0.1:\d+\) is missing: it cannot be reached: .*\n$", run.Error);
        Assert.Equal(parts.Select(part => $"node-1/{part}"), files.Keys.Where(name => name.Contains('/')));
        Assert.Contains("\"cause\": \"unreachable\"", files["summary.json"], StringComparison.Ordinal);
        Assert.Contains("\"ready\": false", files["node-1/status.json"], StringComparison.Ordinal);
        Assert.Contains("\"Token\": \"[redacted]\"", files["node-1/settings.json"], StringComparison.Ordinal);
        Assert.Contains("kvstore_log_sync_seconds_count", files["node-1/metrics.txt"], StringComparison.Ordinal);
        Assert.Contains("Hosts is given twice, [redacted]", files["node-1/log.txt"], StringComparison.Ordinal);
        Assert.Contains("Cannot export metrics to http://", files["node-1/log.txt"], StringComparison.Ordinal);
        Assert.Matches("The split of range .* was committed(.*\n)*.* after it had crashed", files["events.txt"]);

        var limited = await BundleAsync("limited", "scraper");
        Assert.Contains("settings, counters and log: user scraper lacks the admin permission on cluster",
            limited.Run.Error, StringComparison.Ordinal);
        Assert.Equal(["node-1/map.json", "node-1/metrics.txt", "node-1/status.json"],
            limited.Files.Keys.Where(name => name.Contains('/')));

        var bytes = Encoding.UTF8.GetBytes(Planted);
        string[] forbidden =
        [
            Planted, Convert.ToHexString(bytes), Convert.ToBase64String(bytes[..6]), signInToken,
            File.ReadLines(_nodes[0].Options.TlsKeyFile).ElementAt(1),
        ];
        foreach (var (name, text) in complete.Files.Concat(files).Concat(limited.Files))
            Assert.All(forbidden, secret => Assert.False(text.Contains(secret, StringComparison.OrdinalIgnoreCase),
                $"{name} contains {secret}"));

        var path = Path.Combine(_home, "stranger.tar.gz");
        var refused = await RunAsync("debug", "bundle", path, "--cert", _authority.MakeClient("stranger"));
        Assert.Equal((8, false), (refused.ExitCode, File.Exists(path)));
    }

    [Fact]
    public async Task No_file_is_written_or_replaced_if_the_command_fails()
    {
        var path = Path.Combine(_home, "bundle.tar.gz");
        var unanswered = await CliRun.OfAsync(["debug", "bundle", path], _nodes[0].Endpoint);
        Assert.Equal((5, false), (unanswered.ExitCode, File.Exists(path)));
        await File.WriteAllTextAsync(path, "earlier");
        var repeated = await CliRun.OfAsync(["debug", "bundle", path], _nodes[0].Endpoint);
        Assert.Equal((1, "earlier"), (repeated.ExitCode, await File.ReadAllTextAsync(path)));
    }

    [Fact]
    public void Keys_are_removed_from_a_status_from_slow_calls_and_from_the_gauges_of_an_earlier_release()
    {
        var replica = new ReplicaStatus { TornTransactions = { $"it starts at key '{Planted}'" } };
        var gauge = new Gauge { Name = "large", Labels = { ["prefix"] = Planted, ["keyspace"] = "a" }, Value = 2 };
        var node = new Client.Diagnostics.KvNodeInspection(KvNodeStatus.From(new() { Replicas = { replica } }))
        {
            Metrics = NodeInspector.Format(new() { Gauges = { gauge } }),
        };
        var key = new ReportedKey { Key = ByteString.CopyFromUtf8($"it's {Planted}") };
        var held = new ReportedLock { Kind = "turn", Key = key };
        var slow = new SlowResponse { Calls = { new SlowCallRecord { Key = key, Lock = held, LockWaitUs = 1 } } };
        slow.HeldLocks.Add(held);
        var survey = ClusterSlowCallReport.Of(new([(1, (slow, DateTimeOffset.UnixEpoch))], []),
            since: TimeSpan.MaxValue);
        var text = string.Concat(new DebugBundle(default, new([node], []), new([], 0, []), new(survey)).Files()
            .Select(file => Encoding.UTF8.GetString(file.Content)));
        Assert.DoesNotContain(Planted, text, StringComparison.Ordinal);
        Assert.Contains("[redacted] was locked by a turn", text, StringComparison.Ordinal);
        Assert.Contains("it starts at key [redacted]", text, StringComparison.Ordinal);
        Assert.Contains("large{prefix=\"[redacted]\",keyspace=\"a\"} 2\n", text, StringComparison.Ordinal);
    }

    /// <summary>
    /// Starts the cluster and stores the secrets that must not leak. Returns a sign-in token that the cluster has
    /// issued.
    /// </summary>
    private async Task<string> StartAndPlantAsync()
    {
        var founders = SingleNode.FoundersOf(_nodes);
        var twice = KvStoreServerOptionsReader.Read(
            ["--Token", $"{Planted}-token", "--ConsoleHosts", $"{Planted}-old", "--ConsoleHosts", $"{Planted}-host"],
            new Dictionary<string, string>());
        foreach (var (i, node) in _nodes.Index())
            (node.Loggers, node.Options) = (_log, _authority.Secure(node.Options with
            {
                NodeId = (ulong)i + 1, Founders = founders, DataGroups = 2, BalanceNewCluster = false,
                Token = twice.Token, Warnings = twice.Warnings, AuditPrefixes = $"{Planted}/", SlowCallMilliseconds = 1,
                SlowCallHistoryMilliseconds = 1,
                OtlpEndpoint = $"http://user:{Planted}@{node.SpareAddress}/{Planted}", OtlpHeaders = $"key={Planted}",
                HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 500,
                ElectionTimeoutMaxMilliseconds = 1000,
            }, TlsMode.Required));
        await Task.WhenAll(_nodes.Select(node => node.InitializeAsync()));
        _log.Await($"{Planted}-host");
        _log.Await($"{Planted}/v1/metrics");

        await using var root = Connect(_authority.ClientOptions(_authority.MakeClient("root")));
        await root.Users.InitializeAsync("root", Password);
        await root.Roles.AddAsync("scraper");
        await root.Roles.GrantAsync("scraper", KvAdmin.Metrics);
        await root.Users.AddAsync("scraper", Password, ["scraper"]);
        await root.PutAsync($"{Planted}/key", $"{Planted}-value");
        await root.Cluster.SplitRangeAsync($"{Planted}/");
        await using (var bucket = new FakeBucket())
        {
            await bucket.StartAsync();
            _environment["AWS_ENDPOINT_URL"] = bucket.Endpoint;
            var backup = await RunAsync("backup", "create", "s3://bucket/backups", "--user", "root");
            Assert.True(backup.ExitCode == 0, backup.Error);
        }

        var options = _authority.ClientOptions(null);
        (options.User, options.Password) = ("root", Password);
        await using var signedIn = Connect(options);
        await signedIn.GetAsync($"{Planted}/key");
        return signedIn.Account!.Authorization!["Bearer ".Length..];
    }

    private KvClient Connect(KvClientOptions options)
    {
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        return new KvClient(_nodes[0].Options.ClientAddress, options);
    }

    private Task<CliRun> RunAsync(params string[] arguments) =>
        CliRun.OfAsync([.. arguments, "--ca", _authority.File, "--timeout", "60s"], _nodes[0].Options.ClientAddress,
            environment: _environment);

    private async Task<(CliRun Run, SortedDictionary<string, string> Files)> BundleAsync(string name, string user)
    {
        var path = Path.Combine(_home, $"{name}.tar.gz");
        var run = await RunAsync("debug", "bundle", path, "--user", user);
        Assert.True(run.ExitCode == 0, run.Error);
        if (!OperatingSystem.IsWindows())
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
        var files = new SortedDictionary<string, string>(StringComparer.Ordinal);
        await using var tar = new TarReader(new GZipStream(File.OpenRead(path), CompressionMode.Decompress));
        while (await tar.GetNextEntryAsync() is { } entry)
        {
            using var reader = new StreamReader(entry.DataStream ?? Stream.Null, leaveOpen: true);
            files.Add(entry.Name.Split('/', 2)[1], await reader.ReadToEndAsync());
        }
        return (run, files);
    }
}
