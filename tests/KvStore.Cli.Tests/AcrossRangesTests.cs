namespace KvStore.Cli.Tests;

public sealed class AcrossRangesTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly string[] Claim =
        ["txn", "--when", "missing(email/a)", "--then", "put user/1 a", "--then", "put email/a 1", "--timeout", "60s"];

    [Fact]
    public async Task A_transaction_crosses_ranges_with_or_without_the_option_and_a_snapshot_shows_it()
    {
        Assert.Equal(0, (await CliRun.OfAsync(Claim, node.Endpoint)).ExitCode);
        Assert.Equal(4, (await CliRun.OfAsync([.. Claim, "--across-ranges"], node.Endpoint)).ExitCode);
        Assert.Equal((0, "email/a\t1\nuser/1\ta\n"), await ScanAsync());
        Assert.Equal((0, "user/1\n"), await ScanAsync("--reverse", "--limit", "1", "--keys-only"));
        Assert.Equal((0, "1\n"), await ScanAsync("email/", "--count"));
        Assert.Equal((2, ""), await ScanAsync("--consistency", "stale"));
    }

    private async Task<(int, string)> ScanAsync(params string[] options)
    {
        var run = await CliRun.OfAsync(["scan", "--snapshot", "--timeout", "60s", .. options], node.Endpoint);
        return (run.ExitCode, run.Output);
    }
}
