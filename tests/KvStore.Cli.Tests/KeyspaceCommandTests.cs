using System.Text.Json;

namespace KvStore.Cli.Tests;

public sealed class KeyspaceCommandTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task A_keyspace_is_created_filled_to_its_quota_and_dropped()
    {
        await SucceedAsync("keyspace create orders --quota 10B");
        await SucceedAsync("keyspace create orders --if-not-exists");
        await SucceedAsync("put a 123456789 --keyspace orders");
        Assert.Equal("orders anywhere 1 1 10 10 full", await ListedAsync("orders"));

        var refused = await RunAsync("put b 1 --keyspace orders");
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("storage quota", refused.Error, StringComparison.Ordinal);
        await SucceedAsync("keyspace quota orders 1.5KiB");
        await SucceedAsync("put b 1 --keyspace orders");
        Assert.Equal("orders anywhere 1 2 12 1536 ok", await ListedAsync("orders"));
        await SucceedAsync("keyspace quota orders none");

        var unconfirmed = await RunAsync("keyspace drop orders");
        Assert.Equal(1, unconfirmed.ExitCode);
        Assert.Contains("--yes", unconfirmed.Error, StringComparison.Ordinal);
        Assert.Equal("orders anywhere 1 2 12  ok", await ListedAsync("orders"));

        await SucceedAsync("keyspace drop orders --yes");
        Assert.Null(await ListedAsync("orders"));
        Assert.Equal(3, (await RunAsync("get a --keyspace orders")).ExitCode);
        await SucceedAsync("keyspace create orders --sharding never");
        Assert.Equal("orders never 1 0 0  ok", await ListedAsync("orders"));
    }

    [Fact]
    public async Task A_keyspace_shares_its_locks_only_on_request()
    {
        await SucceedAsync("keyspace create staging");
        await SucceedAsync("keyspace create staging --if-not-exists --own-locks");

        await SucceedAsync("keyspace create legacy --shared-locks");
        await SucceedAsync("keyspace create legacy --if-not-exists");
        var refused = await RunAsync("keyspace create legacy --if-not-exists --own-locks");
        Assert.Contains("shares its locks", refused.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("create both --own-locks --shared-locks", 2, "cannot be combined")]
    [InlineData("create default", 1, "already exists")]
    [InlineData("create default --if-not-exists", 1, "another sharding mode")]
    [InlineData("create Orders", 2, "name is invalid")]
    [InlineData("create a/b", 2, "name is invalid")]
    [InlineData("create *", 2, "name is invalid")]
    [InlineData("create a --sharding hash", 2, "not a sharding mode")]
    [InlineData("create a --quota 0", 2, "not a valid size")]
    [InlineData("create a --quota 99999999TiB", 2, "not a valid size")]
    [InlineData("quota missing 1GiB", 3, "there is no keyspace")]
    [InlineData("quota system 1GiB", 1, "cannot have a quota")]
    [InlineData("place missing --replicas 1", 3, "there is no keyspace")]
    [InlineData("place missing", 3, "there is no keyspace")]
    [InlineData("place default --leader-region eu", 1, "no active node is in the region 'eu'")]
    [InlineData("place default --survive zone", 1, "needs 3 active nodes")]
    [InlineData("place default --survive rack", 2, "not a survival goal")]
    [InlineData("place default --survive region --replicas 2", 2, "at least 3 replicas")]
    [InlineData("place default --replicas 0", 2, "from 1 to 5")]
    [InlineData("place default --read-regions eu,", 2, "not a valid region name")]
    [InlineData("place default --clear --replicas 1", 2, "cannot be combined")]
    [InlineData("drop system", 1, "built in")]
    [InlineData("drop default --yes", 1, "built in")]
    [InlineData("drop missing", 3, "there is no keyspace")]
    [InlineData("drop missing --yes", 3, "there is no keyspace")]
    public async Task Bad_input_gets_a_definite_error_and_changes_nothing(string command, int exitCode, string reason)
    {
        var before = await SucceedAsync("keyspace list");
        var run = await RunAsync($"keyspace {command}");

        Assert.Contains(reason, run.Error, StringComparison.Ordinal);
        Assert.Equal(exitCode, run.ExitCode);
        Assert.Equal(before, await SucceedAsync("keyspace list"));
    }

    private async Task<string?> ListedAsync(string name) =>
        JsonSerializer.Deserialize<JsonElement>(await SucceedAsync("keyspace list --output json")).EnumerateArray()
            .Where(row => row.GetProperty("keyspace").GetString() == name)
            .Select(row => string.Join(' ', row.EnumerateObject().Take(7).Select(cell => cell.Value)))
            .SingleOrDefault();

    private Task<CliRun> RunAsync(string line) =>
        CliRun.OfAsync([.. line.Split(' '), "--timeout", "60s"], node.Endpoint);

    private async Task<string> SucceedAsync(string line)
    {
        var run = await RunAsync(line);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.Output;
    }
}
