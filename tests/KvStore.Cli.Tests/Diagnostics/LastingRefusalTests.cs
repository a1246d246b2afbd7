using System.Text.Json;
using KvStore.Client;

namespace KvStore.Cli.Tests.Diagnostics;

/// <summary>Runs <c>kvctl doctor</c> on healthy nodes that refuse calls, or that do not belong together.</summary>
public sealed class LastingRefusalTests : IAsyncLifetime
{
    private readonly SingleNode _node = new(), _other = new();

    public Task InitializeAsync()
    {
        _node.Options = _node.Options with { DataGroups = 2 };
        return _node.InitializeAsync();
    }

    public async Task DisposeAsync()
    {
        await _node.DisposeAsync();
        await _other.DisposeAsync();
    }

    [Theory]
    [InlineData(10_000, 100)]
    [InlineData(10_000, 4000)]
    public async Task A_full_quota_is_named_until_it_is_raised(int quota, int valueBytes)
    {
        await RunAsync("keyspace", "create", "tenant", "--quota", $"{quota}");
        await using var client = await _node.ConnectAsync();
        await Assert.ThrowsAsync<KvQuotaExceededException>(async () =>
        {
            for (var key = 0; key < quota; key++)
                await client.Keyspace("tenant").PutAsync($"{key}", new string('v', valueBytes));
        });

        var run = await RunAsync("doctor");
        Assert.Equal(1, run.ExitCode);
        Assert.Contains("quota_full: The quota of the keyspace tenant is full.", run.Output, StringComparison.Ordinal);

        await RunAsync("keyspace", "quota", "tenant", "1MiB");
        await Patiently.UntilAsync(async () => !(await KindsAsync()).Contains("quota_full"), "the quota has room");
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    [Trait("Category", "Long")]
    public async Task Writes_that_keep_being_refused_are_named_although_no_measurement_shows_it(KvTransport transport)
    {
        await RunAsync("keyspace", "create", "tenant", "--quota", "100");
        await using var client = await _node.ConnectAsync(transport: transport);
        await Patiently.UntilAsync(async () =>
        {
            await Assert.ThrowsAsync<KvQuotaExceededException>(async () =>
                await client.Keyspace("tenant").PutAsync("k", new string('v', 200)));
            return (await client.Cluster.Diagnostics.FindProblemsAsync()).Any(problem => problem.Kind == "quota_full"
                && problem.Evidence.Contains("failed with QUOTA_EXCEEDED", StringComparison.Ordinal));
        }, "the refusals are named");
    }

    [Fact]
    public async Task The_extent_of_the_examination_is_stated()
    {
        var run = await CliRun.OfAsync(["doctor", "--timeout=30s"], $"{_node.Endpoint},http://{_node.SpareAddress}");

        Assert.Matches("^kvctl: 1 node of cluster [0-9a-f]{8} answered, and 3 groups served a trial read.\n"
            + $"kvctl: The endpoint {_node.SpareAddress} was not examined, because .*refused.*\n"
            + "kvctl: The cluster runs without TLS, encryption at rest and a continuous backup.\n$", run.Error);
        Assert.Contains($"endpoint_unreachable: No node answers at the endpoint {_node.SpareAddress}.", run.Output,
            StringComparison.Ordinal);
        Assert.DoesNotContain("backup_missing", await KindsAsync());
        Assert.Contains("backup_missing", await KindsAsync("--expect-backup"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Endpoints_of_another_cluster_are_reported_and_refused_unless_it_is_a_standby(bool isStandby)
    {
        _other.Options = _other.Options with { BootstrapAsStandby = isStandby };
        await _other.InitializeAsync();
        var endpoints = $"{_node.Endpoint},{_other.Endpoint}";

        var doctor = await CliRun.OfAsync(["doctor", "--timeout=30s"], endpoints);
        Assert.Equal(!isStandby, doctor.Output.Contains("different_clusters", StringComparison.Ordinal));

        // A command does not wait long for its other endpoints, so a busy machine can make it miss the other cluster.
        await Patiently.UntilAsync(async () =>
        {
            var put = await CliRun.OfAsync(["put", "k", "v", "--timeout=30s"], endpoints);
            var isRefused = put.Error.Contains("the endpoints belong to different clusters", StringComparison.Ordinal);
            Assert.True(put.ExitCode == (isRefused && !isStandby ? 1 : 0), put.Error);
            return isRefused || isStandby;
        }, "kvctl refuses the endpoints");
    }

    private Task<CliRun> RunAsync(params string[] args) => CliRun.OfAsync([.. args, "--timeout=30s"], _node.Endpoint);

    private async Task<List<string?>> KindsAsync(params string[] options) =>
    [
        .. JsonDocument.Parse((await RunAsync(["doctor", "-o", "json", .. options])).Output).RootElement
            .GetProperty("problems").EnumerateArray().Select(problem => problem.GetProperty("kind").GetString()),
    ];
}
