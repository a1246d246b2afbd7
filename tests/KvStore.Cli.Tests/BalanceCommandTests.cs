using System.Text.Json;

namespace KvStore.Cli.Tests;

public sealed class BalanceCommandTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();

    public Task InitializeAsync()
    {
        _node.Options = _node.Options with { BalanceNewCluster = false };
        return _node.InitializeAsync();
    }

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Balancing_is_enabled_paused_and_resumed_and_the_commands_show_sizes_and_hand_offs()
    {
        Assert.Equal("off", await ModeAsync());
        Assert.Equal("off", await ModeAsync("--pause"));
        await AssertFailsAsync(1, "balancing is off", "--wait");
        Assert.Contains("never been enabled", (await RunAsync("cluster", "balance", "--resume")).Error,
            StringComparison.Ordinal);
        await AssertFailsAsync(2, "only one of", "--pause", "--resume");

        Assert.Equal("on", await ModeAsync("--enable"));
        Assert.Equal("paused", await ModeAsync("--pause"));
        await AssertFailsAsync(1, "balancing is paused", "--wait");
        await RunAsync("put", "a/1", "1234567");
        await JsonAsync("range", "split", "c/");

        var balance = await JsonAsync("cluster", "balance", "--resume", "--wait");
        Assert.Equal("balanced", balance.GetProperty("state").GetString());
        Assert.Equal(_node.Options.DataGroups, balance.GetProperty("groups").GetArrayLength());
        Assert.Equal("split", balance.GetProperty("recent")[0].GetProperty("kind").GetString());
        Assert.StartsWith("balancing is on\n", (await RunAsync("cluster", "balance")).Output, StringComparison.Ordinal);
        Assert.Equal(10, (await JsonAsync("node", "list"))[0].GetProperty("bytes").GetInt64());
        Assert.Equal(0, (await JsonAsync("range", "list"))[0].GetProperty("advice").GetArrayLength());
    }

    private async Task AssertFailsAsync(int exitCode, string reason, params string[] options)
    {
        var run = await RunAsync(["cluster", "balance", .. options]);
        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(reason, run.Error, StringComparison.Ordinal);
    }

    private async Task<string?> ModeAsync(params string[] options) =>
        (await JsonAsync(["cluster", "balance", .. options])).GetProperty("mode").GetString();

    private Task<CliRun> RunAsync(params string[] args) =>
        CliRun.OfAsync([.. args, "--timeout", "60s"], _node.Endpoint);

    private async Task<JsonElement> JsonAsync(params string[] args)
    {
        var run = await RunAsync([.. args, "--output", "json"]);
        Assert.True(run.ExitCode == 0, run.Error);
        return JsonSerializer.Deserialize<JsonElement>(run.Output);
    }
}
