namespace KvStore.Cli.Tests;

public sealed class VerifyReplicasTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();

    public Task InitializeAsync()
    {
        // Disable background scrubbing, which could repair the file before the command finds the corruption.
        _node.Options = _node.Options with { ScrubIntervalSeconds = 0 };
        return _node.InitializeAsync();
    }

    public Task DisposeAsync() => _node.DisposeAsync();

    [Theory, InlineData("wal/00000001.wal"), InlineData("wal/votes"), InlineData("groups/1/store-1/MANIFEST")]
    [Trait("Category", "Long")]
    public async Task A_corrupt_file_is_reported_and_repaired_so_that_the_node_starts_again(string file)
    {
        Assert.Equal(0, (await RunAsync("put", "a", "1")).ExitCode);
        Assert.Equal((0, ""), await VerifyAsync());
        using (var handle = File.OpenHandle(Path.Combine(_node.Options.DataDirectory, file), FileMode.Open,
            FileAccess.Write, FileShare.ReadWrite))
            RandomAccess.Write(handle, "corrupt"u8, 24);

        var (code, error) = await VerifyAsync();
        Assert.Equal(1, code);
        Assert.Contains(file, error, StringComparison.Ordinal);
        await Patiently.UntilAsync(async () => (await VerifyAsync()).Code == 0, "the file is repaired");

        await _node.StopAsync();
        await _node.InitializeAsync();
        Assert.StartsWith("1", (await RunAsync("get", "a")).Output, StringComparison.Ordinal);
    }

    private async Task<(int Code, string Error)> VerifyAsync()
    {
        var run = await RunAsync("replica", "verify");
        return (run.ExitCode, run.Error);
    }

    private Task<CliRun> RunAsync(params string[] arguments) => CliRun.OfAsync(arguments, _node.Endpoint);
}
