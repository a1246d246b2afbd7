using System.Diagnostics;
using System.Text.Json;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Protocol.V1;
using KvStore.Server.Configuration;
using KvStore.Simulation.World;

namespace KvStore.Cli.Tests.Diagnostics;

/// <summary>
/// Causes problems on real nodes, and requires that <c>kvctl doctor</c> names each of them and no other. The script
/// doctor.sh does the same for links and stopped processes. These tests run alone, because the nodes share the
/// process's garbage collector with other tests.
/// </summary>
[CollectionDefinition(nameof(DoctorTests), DisableParallelization = true), Collection(nameof(DoctorTests))]
public sealed class DoctorTests : IAsyncLifetime
{
    /// <summary>
    /// These may appear until a fault has been diagnosed, or at any time on a busy machine, but never in the final
    /// answer. The stack simulation, in which nothing stalls by accident, forbids them in a healthy cluster.
    /// </summary>
    private static readonly string[] Transient =
        ["no_leader", "not_ready", "no_report", "node_unreachable", "memory_tight", "calls_failing", "replica_behind"];

    private readonly List<SingleNode> _nodes = [];
    private readonly FaultyDisk[] _disks = [new(), new(), new()];
    private readonly DrivenGauge[] _memory = [new() { Live = 0.2 }, new() { Live = 0.2 }, new() { Live = 0.2 }];
    private string[] _connection = [];
    private string[] _named = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var disk in _disks) disk.Dispose();
        foreach (var node in _nodes) await node.CrashAsync();
        foreach (var node in _nodes) await node.DisposeAsync();
    }

    [Fact]
    public async Task Dead_nodes_are_named_with_and_without_a_quorum()
    {
        await StartAsync(3);
        await NamesAsync();
        await _nodes[2].CrashAsync();
        await NamesAsync("node_down 3");

        var text = await RunAsync("doctor");
        Assert.Matches(@"(?m)^WARNING node_down: Node 3 is down\.\n  Evidence: .+\n  Effect: .+\n.+\n  Next: +kvctl ",
            text.Output);
        Assert.Contains("\n  Runbook:  KvStoreNodeDown in docs/operating/monitoring.md\n", text.Output,
            StringComparison.Ordinal);
        var status = await RunAsync("cluster", "status");
        Assert.Equal((5, true), (status.ExitCode, status.Error.Contains("Node 3 is down.", StringComparison.Ordinal)));

        await _nodes[1].CrashAsync();
        await NamesAsync("no_quorum", "node_down 2", "node_down 3");
        await _nodes[0].CrashAsync();
        var silence = await RunAsync("doctor");
        Assert.Equal((5, "CRITICAL no_response"), (silence.ExitCode, silence.Output.Split(':')[0]));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_slow_disk_is_named_and_then_one_that_hangs()
    {
        await StartAsync(3);
        await using var client = await _nodes[0].ConnectAsync();
        await using var writes = Repeat(async token =>
        {
            await client.PutAsync("k", "v", cancellationToken: token);
            await RunAsync("cluster", "map");
        });
        _disks[1].SyncMilliseconds = 1200;
        await NamesAsync("slow_disk 2");
        _disks[1].SyncMilliseconds = Timeout.Infinite;
        await NamesAsync("hanging_disk 2");
    }

    [Fact]
    public async Task A_nearly_full_disk_and_full_memory_are_named()
    {
        await StartAsync(3);
        _disks[2].FreeBytes = (2 << 20) - 1;
        await NamesAsync("disk_nearly_full 3");
        _disks[2].FreeBytes = 1 << 30;
        _memory[0].Live = 0.95;
        await NamesAsync("memory_full 1");
    }

    [Fact]
    public async Task Long_garbage_collections_are_named()
    {
        await StartAsync(1);
        var heap = new LinkedList<int>(Enumerable.Range(0, 2_000_000));
        await using var collections = Repeat(_ =>
        {
            GC.Collect();
            return RunAsync("cluster", "map");
        });
        await NamesAsync("long_gc 1");
        GC.KeepAlive(heap);
    }

    [Fact]
    public async Task A_hot_key_is_named_without_its_control_characters()
    {
        const string key = "hot/\e[2J";
        await StartAsync(1);
        await using var client = await _nodes[0].ConnectAsync();
        await using var reads = Repeat(token => Task.WhenAll(
            Enumerable.Range(0, 2000).Select(_ => client.GetAsync(key, cancellationToken: token).AsTask())));
        await NamesAsync("hot_key 1");

        var text = "";
        await Patiently.UntilAsync(async () =>
            (text = (await RunAsync("doctor")).Output).Contains("'hot/", StringComparison.Ordinal), "the key is named");
        Assert.DoesNotContain('\e', text);
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(HttpMethod.Post,
            $"http://{_nodes[0].Options.HttpAddress}/console/api/overview")
        {
            Content = new StringContent("{}", null, "application/json"),
        };
        using var overview = (await http.SendAsync(request)).EnsureSuccessStatusCode();
        Assert.DoesNotContain("hot/", await overview.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_the_settings_whose_difference_matters_are_named()
    {
        await StartAsync(3, options => options.NodeId != 2 ? options
            : options with { ValueBytesMax = 1000, RecordMemoryMebibytes = 64, ElectionTimeoutMaxMilliseconds = 1500 });
        var problem = Assert.Single(await NamesAsync("settings_differ"));
        Assert.Equal("It is 1572864 on nodes 1 and 3, and 1000 on node 2.",
            problem.GetProperty("evidence").GetString());
    }

    [Fact]
    public async Task An_upgrade_is_unfinished_until_the_cluster_version_is_raised()
    {
        await StartAsync(1, options =>
        {
            var archive = Path.Combine(TestPaths.Root, "tests", "releases", "0.1.0", "volume.tar.xz");
            var data = Directory.CreateDirectory(options.DataDirectory).FullName;
            using var tar = Process.Start("tar", ["--no-same-owner", "-xJf", archive, "-C", data]);
            tar.WaitForExit();
            return options;
        });
        await NamesAsync("upgrade_unfinished");
        Assert.Equal(0, (await RunAsync("cluster", "upgrade")).ExitCode);
        await NamesAsync();
    }

    [Fact]
    public async Task A_backup_whose_last_recovery_point_is_an_hour_old_is_stale()
    {
        await StartAsync(1);
        using var channel = GrpcChannel.ForAddress(_nodes[0].Endpoint);
        var range = (await new Protocol.V1.Cluster.ClusterClient(channel).GetMapAsync(new())).Ranges[0];
        var backup = new Protocol.V1.Backup.BackupClient(channel);
        var hold = new HoldHistoryRequest
        {
            Route = new() { RangeId = range.RangeId, Epoch = range.Epoch }, Name = "nightly", Log = 1, Run = 1,
            SavedSecond = (ulong)DateTimeOffset.UtcNow.AddHours(-1).ToUnixTimeSeconds(),
        };
        hold.SavedRevision = (await backup.HoldHistoryAsync(new HoldHistoryRequest(hold) { Begin = true })).Revision;
        await backup.HoldHistoryAsync(hold);
        var problem = Assert.Single(await NamesAsync("stale_backup"));
        Assert.Equal("critical", problem.GetProperty("severity").GetString());
    }

    [Fact]
    public async Task An_expiring_certificate_is_named_to_a_user_who_may_only_read_metrics()
    {
        using var authority = new TestAuthority();
        await StartAsync(1, options =>
        {
            var secure = authority.Secure(options, TlsMode.Required);
            authority.Make("node-1", "kvstore://test/node/1", until: DateTimeOffset.UtcNow.AddDays(7));
            return secure;
        });
        SignIn("root");
        string[] commands =
        [
            "user init root", "role add monitor", "role grant monitor admin --on metrics",
            "user add monitor --role monitor", "user add plain",
        ];
        foreach (var command in commands) Assert.Equal(0, (await RunAsync(command.Split(' '))).ExitCode);

        SignIn("monitor");
        await NamesAsync("certificate_expiring 1");
        SignIn("plain");
        Assert.Equal(8, (await RunAsync("doctor")).ExitCode);

        void SignIn(string user) => _connection =
        [
            "--endpoints", $"https://{_nodes[0].Options.ClientAddress}", "--ca", authority.File,
            "--cert", authority.MakeClient(user),
        ];
    }

    /// <summary>Runs a step again and again, until the result is disposed.</summary>
    private static Repetition Repeat(Func<CancellationToken, Task> step) => new(step);

    private async Task StartAsync(int count, Func<KvStoreServerOptions, KvStoreServerOptions>? adjust = null)
    {
        _nodes.AddRange(Enumerable.Range(0, count).Select(_ => new SingleNode()));
        var founders = count == 1 ? [] : SingleNode.FoundersOf([.. _nodes]);
        foreach (var (i, node) in _nodes.Index())
        {
            (node.Host.Disk, node.Host.Memory) = (_disks[i], _memory[i]);
            node.Options = node.Options with
            {
                NodeId = (ulong)i + 1, Founders = founders, DataGroups = 2, BalanceNewCluster = false,
                HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 500,
                ElectionTimeoutMaxMilliseconds = 1000, ConsoleEnabled = true,
            };
            node.Options = adjust?.Invoke(node.Options) ?? node.Options;
        }
        await Task.WhenAll(_nodes.Select(node => node.InitializeAsync()));
        _connection = ["--endpoints", _nodes[0].Endpoint];
    }

    private Task<CliRun> RunAsync(params string[] args) =>
        CliRun.OfAsync([.. args, .. _connection, "--timeout", "30s"]);

    /// <summary>
    /// Waits until exactly these problems are named, each as its kind followed by its nodes. Until then, no other cause
    /// may be named, except for that of the previous step.
    /// </summary>
    private async Task<List<JsonElement>> NamesAsync(params string[] expected)
    {
        List<JsonElement> problems = [];
        await Patiently.UntilAsync(async () =>
        {
            var run = await RunAsync("doctor", "-o", "json");
            Assert.True(run.Output.Length > 0, run.Error);
            problems = [.. JsonDocument.Parse(run.Output).RootElement.GetProperty("problems").EnumerateArray()];
            Assert.Equal(problems.Count == 0 ? 0 : 1, run.ExitCode);
            // A busy machine really starves the nodes, and kvctl's garbage in this process really pauses them. That is
            // an error only if it replaces the expected cause.
            problems.RemoveAll(problem =>
                KindOf(problem) == "starved_cpu" || (KindOf(problem) == "long_gc" && expected is not ["long_gc 1"]));
            var found = problems.ConvertAll(problem => string.Join(' ', [KindOf(problem),
                .. problem.GetProperty("nodes").EnumerateArray().Select(node => $"{node.GetProperty("node")}")]));
            Assert.True(found.Except([.. expected, .. _named]).All(name => Transient.Contains(name.Split(' ')[0])),
                run.Output);
            return found.SequenceEqual(expected);
        }, $"kvctl doctor names only [{string.Join(", ", expected)}]");
        _named = expected;
        return problems;

        static string KindOf(JsonElement problem) => problem.GetProperty("kind").GetString()!;
    }

    private sealed class Repetition : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly Task _running;

        public Repetition(Func<CancellationToken, Task> step) => _running = Task.Run(async () =>
        {
            while (!_stop.IsCancellationRequested) await step(_stop.Token);
        });

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            // The step is cancelled, or has failed because of the test's fault.
            var failure = await Record.ExceptionAsync(() => _running);
            _stop.Dispose();
            Assert.True(failure is null or OperationCanceledException or KvException, $"{failure}");
        }
    }
}
