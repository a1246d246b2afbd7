using KvStore.Client.Leases;
using KvStore.StateMachine.Leases;

namespace KvStore.Cli.Tests;

/// <summary>
/// Tests that the server, the SDK and kvctl accept the same range of lease TTLs, which is documented in
/// docs/guide/leases.md.
/// </summary>
public sealed class LeaseLimitTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public void The_sdk_has_the_servers_limits() =>
        Assert.Equal((LeaseLimits.TimeToLiveMin, LeaseLimits.TimeToLiveMax),
            (KvLeases.TimeToLiveMin, KvLeases.TimeToLiveMax));

    [Theory]
    [InlineData("48h", 172_800_000)]
    [InlineData("2500000h", 9_000_000_000_000)]
    public async Task Kvctl_grants_all_that_a_server_takes(string time, long milliseconds)
    {
        var run = await CliRun.OfAsync(["lease", "grant", time, "-o", "json"], node.Endpoint);
        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        Assert.Contains($"\"ttl_ms\": {milliseconds}", run.Output, StringComparison.Ordinal);
    }
}
