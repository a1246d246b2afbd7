using System.Text.Json;
using KvStore.Cli.Commands;
using KvStore.Cli.Local;
using KvStore.Cli.Membership;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Tests;

public sealed class LocalRegionsTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvctl-test-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("up --round-trip 60ms", "--round-trip requires --regions")]
    [InlineData("up --regions eu,us --jitter 20ms", "--jitter requires --round-trip")]
    [InlineData("up --regions eu,,us", "--regions: '' is not a valid region")]
    [InlineData("up --regions eu,us --round-trip 60", "'60' is not a valid duration")]
    [InlineData("up --regions eu,us --round-trip 2s", "between 1ms and 400ms")]
    [InlineData("up --regions eu,us,ap --nodes 2", "--regions lists 3 regions, but --nodes is 2")]
    [InlineData("add --region eu/1", "--region: 'eu/1' is not a valid region")]
    public async Task An_invalid_layout_is_a_usage_error_and_creates_nothing(string command, string message)
    {
        var run = await LocalAsync(command);
        Assert.Equal((int)ExitCode.Usage, run.ExitCode);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFileSystemEntries(_directory));
    }

    [Fact]
    public async Task An_existing_cluster_refuses_another_layout()
    {
        new LocalClusterDirectory(_directory, _directory)
            .Write(new LocalState(LocalState.CurrentVersion, "t", 7101, [Node(1)])
        {
            Regions = LocalRegions.Parse("eu", "60ms", "20ms"),
        });
        var run = await LocalAsync("up --regions eu --round-trip 30ms");
        Assert.Equal(1, run.ExitCode);
        Assert.Contains("with --regions eu --round-trip 60ms --jitter 20ms;", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Nodes_take_the_regions_in_turn_and_get_zones_of_their_own()
    {
        var regions = LocalRegions.Parse("eu,us,ap", null, null)!;
        List<LocalNode> nodes = [];
        for (var n = 1; n <= 5; n++) nodes.Add(LocalRegions.Locate(Node(n), regions.RegionOf(n), nodes));
        Assert.Equal("eu-1 us-1 ap-1 eu-2 us-2", string.Join(' ', nodes.Select(node => node.Zone)));
    }

    [Theory]
    [InlineData("60ms", null)]
    [InlineData("180ms", 1200)]
    public void A_long_round_trip_raises_the_election_timeout(string roundTrip, int? timeout)
    {
        var config = LocalRegions.Parse("eu,us", roundTrip, "20ms")!
            .WithDelay(new NodeConfig(1, "data", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"));
        Assert.Equal(timeout, config.ElectionTimeoutMinMilliseconds);
    }

    [Fact]
    public void The_node_list_has_regions_and_round_trips()
    {
        var node = new KvNode(1, "a:1", "a:2", "eu-1") { Region = "eu" };
        var status = new KvNodeStatus(1, "", "", true, "", TimeSpan.Zero, 0, [])
        {
            RoundTrips = new Dictionary<ulong, TimeSpan>
            {
                [3] = TimeSpan.FromMicroseconds(250), [2] = TimeSpan.FromMicroseconds(60_500),
            },
        };

        Assert.Matches("eu +2=60.5ms,3=0.3ms\n", Print(OutputFormat.Text));
        using var json = JsonDocument.Parse(Print(OutputFormat.Json));
        var first = json.RootElement[0].GetProperty("round_trips")[0];
        Assert.Equal((2, 60.5), (first.GetProperty("peer").GetInt32(), first.GetProperty("milliseconds").GetDouble()));
        Assert.Equal(JsonValueKind.Null, json.RootElement[1].GetProperty("round_trips").ValueKind);

        string Print(OutputFormat format)
        {
            using var output = new MemoryStream();
            using var console = new CliConsole(output, TextWriter.Null, null, _ => null);
            var list = NodeCommand.Describe([], [new(node, status), new(node with { Id = 2 }, null)],
                new Dictionary<ulong, long>(), format);
            Printers.Print(list, format, console);
            return System.Text.Encoding.UTF8.GetString(output.ToArray());
        }
    }

    [Theory]
    [InlineData("Text", " 900/1024MiB index=700,other=200 nearly_full\n")]
    [InlineData("Json", """{"used_bytes":943718400,"limit_bytes":1073741824,"level":"nearly_full","bytes_by_use":{""")]
    public void The_node_list_has_memory_by_use(string formatName, string expected)
    {
        var status = new KvNodeStatus(1, "", "", true, "", TimeSpan.Zero, 0, [])
        {
            Memory = new()
            {
                LimitBytes = 1 << 30, UsedBytes = 900 << 20, Level = KvMemoryLevel.NearlyFull,
                BytesByUse = new Dictionary<string, long>
                {
                    ["other"] = 200 << 20, ["queues"] = 5, ["index"] = 700 << 20,
                },
            },
        };
        var format = Enum.Parse<OutputFormat>(formatName);
        using var output = new MemoryStream();
        using var console = new CliConsole(output, TextWriter.Null, null, _ => null);
        NodeState[] nodes = [new(new KvNode(1, "a:1", "a:2", ""), status)];
        Printers.Print(NodeCommand.Describe([], nodes, new Dictionary<ulong, long>(), format), format, console);
        var text = System.Text.Encoding.UTF8.GetString(output.ToArray());
        Assert.Contains(expected, format == OutputFormat.Json ? string.Concat(text.Split(' ', '\n')) : text,
            StringComparison.Ordinal);
    }

    private static LocalNode Node(int id) => new(id, 0, "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "config", "log");

    private Task<CliRun> LocalAsync(string command) =>
        CliRun.OfAsync(["local", .. command.Split(' '), "--directory", _directory],
            environment: new() { ["KVSTORE_SERVER"] = typeof(Kvctl).Assembly.Location });
}
