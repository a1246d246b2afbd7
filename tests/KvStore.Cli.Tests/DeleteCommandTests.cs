namespace KvStore.Cli.Tests;

/// <summary>A bulk delete removes exactly the keys that were specified.</summary>
public sealed class DeleteCommandTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly string[] Keys = ["a", "us", "user", "user/1", "user/2", "user/3", "user0", "user1/x",
        "user1/y", "usf", "v"];

    [Theory]
    [InlineData("--prefix user/", 3, "user/")]
    [InlineData("--prefix user/2", 1, "user/2")]
    [InlineData("--prefix user", 7, "user")]
    [InlineData("--prefix zzz", 0, "zzz")]
    [InlineData("--prefix 75736572 --key-encoding hex", 7, "user")]
    [InlineData("--all", 11, "")]
    public async Task A_prefix_goes_as_a_whole(string options, int count, string prefix)
    {
        await FillAsync();
        var run = await CliRun.OfAsync(["del", .. options.Split(' ')], node.Endpoint);
        Assert.Equal((0, $"{count}\n", ""), (run.ExitCode, run.Output, run.Error));
        Assert.Equal(Keys.Where(key => !key.StartsWith(prefix, StringComparison.Ordinal)), await LeftAsync());
    }

    [Theory]
    [InlineData("--start user/2 --end user1/y", 4)]
    [InlineData("--start user1/y", 3)]
    [InlineData("--end user/2", 4)]
    public async Task An_interval_ends_before_its_end(string options, int count)
    {
        await FillAsync();
        Assert.Equal($"{count}\n", (await CliRun.OfAsync(["del", .. options.Split(' ')], node.Endpoint)).Output);
        var words = options.Split(' ');
        var (start, end) = (words[0] == "--start" ? words[1] : "", words[^2] == "--end" ? words[^1] : "~");
        Assert.Equal(Keys.Where(key => string.CompareOrdinal(key, start) < 0 || string.CompareOrdinal(key, end) >= 0),
            await LeftAsync());
    }

    [Theory]
    [InlineData("--prefix", "")]
    [InlineData("--start", "", "--end", "")]
    [InlineData("user/1", "--prefix", "user/")]
    [InlineData("--start", "user1", "--end", "user/")]
    [InlineData]
    public async Task What_names_nothing_deletes_nothing(params string[] options)
    {
        await FillAsync();
        Assert.Equal(2, (await CliRun.OfAsync(["del", .. options], node.Endpoint)).ExitCode);
        Assert.Equal(Keys, await LeftAsync());
    }

    private async Task FillAsync()
    {
        foreach (var key in Keys) Assert.Equal(0, (await CliRun.OfAsync(["put", key, "1"], node.Endpoint)).ExitCode);
    }

    private async Task<string[]> LeftAsync() =>
        (await CliRun.OfAsync(["scan", "--keys-only"], node.Endpoint)).Output.Split('\n',
            StringSplitOptions.RemoveEmptyEntries);
}
