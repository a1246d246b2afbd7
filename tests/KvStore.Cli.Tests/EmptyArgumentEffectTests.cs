namespace KvStore.Cli.Tests;

/// <summary>Runs commands against a node, with '' where a script has passed an unset variable.</summary>
public sealed class EmptyArgumentEffectTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const string Keys = "logs/1\t1\nlogs/2\t1\nusers/1\t1\n";

    [Theory]
    [InlineData("del", "--start", "logs/", "--end", "")]
    [InlineData("del", "--start", "", "--end", "logs0")]
    [InlineData("del", "--prefix", " ", "--key-encoding", "base64")]
    [InlineData("del", "--start", "bG9ncy8=", "--end", " ", "--key-encoding", "base64")]
    [InlineData("del", "--all", "--keyspace", "")]
    [InlineData("del", "--all", "--endpoints", "")]
    [InlineData("del", "--all", "--endpoints", " ")]
    [InlineData("del", "--all", "--profile", "")]
    [InlineData("put", "users/1", "2", "--keyspace", "")]
    [InlineData("txn", "--then", "del logs/ \"\"")]
    [InlineData("txn", "--then", "del \"\" logs0")]
    [InlineData("txn", "--then", "del \"\" --prefix")]
    [InlineData("import", "--key", "")]
    [InlineData("import", "--keyspace", "")]
    [InlineData("bench", "--prefix", "", "--operations", "1")]
    public async Task An_empty_argument_changes_nothing(params string[] command)
    {
        await FillAsync();

        var run = await RunAsync(command);

        Assert.Equal((Keys, 2), ((await RunAsync("scan")).Output, run.ExitCode));
    }

    [Theory]
    [InlineData("scan", "--endpoints", "", "--start", "logs/", "--end", "")]
    [InlineData("put", "users/1", "", "--ca", "", "--user", "")]
    [InlineData("del", "users/1", "--prefix", "", "--start", "", "--end", "")]
    [InlineData("del", "--prefix", "logs/", "--end", "")]
    [InlineData("import", "--cert", "", "--key", "")]
    [InlineData("import", "--key", "copy/{key}", "--key", "")]
    public async Task An_empty_argument_that_widens_nothing_is_accepted(params string[] command)
    {
        await FillAsync();

        var run = await RunAsync(command);

        Assert.Equal((0, ""), (run.ExitCode, run.Error));
    }

    [Fact]
    public async Task Endpoints_name_the_cluster_although_the_profile_is_empty()
    {
        await FillAsync();

        Assert.Equal("3\n", (await RunAsync("del", "--all", "--endpoints", node.Endpoint, "--profile", "")).Output);
    }

    private async Task FillAsync()
    {
        Assert.Equal(0, (await RunAsync("del", "--all")).ExitCode);
        foreach (var key in (string[])["logs/1", "logs/2", "users/1"])
            Assert.Equal(0, (await RunAsync("put", key, "1")).ExitCode);
    }

    private Task<CliRun> RunAsync(params string[] command) =>
        CliRun.OfAsync([.. command, "--timeout", "60s"], node.Endpoint, """{"key":"users/1","value":"2"}""");
}
