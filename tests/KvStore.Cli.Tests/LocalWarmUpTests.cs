using KvStore.Shared.Ports;

namespace KvStore.Cli.Tests;

public sealed class LocalWarmUpTests : IAsyncLifetime
{
    private const int HttpPortOffset = 200;

    private readonly string _home = Directory.CreateTempSubdirectory("kvctl-test-").FullName;
    private readonly PortBlock _ports = PortBlock.Claim(21);

    /// <summary>The node also binds the ports 100 and 200 above it, which no other test's port block uses.</summary>
    private int BasePort => _ports[20];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await LocalAsync("down", "--wipe");
        _ports.Dispose();
        Directory.Delete(_home, recursive: true);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Up_sends_a_write_through_a_new_cluster_that_leaves_no_key_or_revision()
    {
        var up = await LocalAsync("up", "--nodes", "1", "--base-port", $"{BasePort}");
        Assert.True(up.ExitCode == 0, up.Error);

        using var http = new HttpClient { Timeout = Patiently.Limit };
        var metrics = await http.GetStringAsync(new Uri($"http://127.0.0.1:{BasePort + HttpPortOffset}/metrics"));
        Assert.Matches("""kvstore_operation_seconds_count\{operation="compare_and_swap"\} [1-9]""", metrics);

        var scan = await KvctlAsync("scan");
        Assert.Equal((0, ""), (scan.ExitCode, scan.Output));

        var put = await KvctlAsync("put", "kvctl/warm-up", "1");
        Assert.Equal("revision 1\n", put.Output);
    }

    private Task<CliRun> KvctlAsync(params string[] arguments) =>
        CliRun.OfAsync([.. arguments, "--timeout", "60s"], $"127.0.0.1:{BasePort}");

    private Task<CliRun> LocalAsync(params string[] arguments) =>
        CliRun.OfAsync(["local", .. arguments, "--directory", Path.Combine(_home, "cluster")],
            environment: new() { ["KVSTORE_SERVER"] = typeof(Server.KvStoreServer).Assembly.Location });
}
