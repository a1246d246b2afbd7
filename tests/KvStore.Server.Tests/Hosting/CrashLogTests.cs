namespace KvStore.Server.Tests.Hosting;

public sealed class CrashLogTests : IAsyncLifetime
{
    private readonly SingleNode _home = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _home.DisposeAsync();

    [Theory]
    [InlineData("a broken thread", "a broken thread")]
    [InlineData("allocate", "it has run out of memory")]
    [InlineData("grow", "it has run out of memory")]
    [Trait("Category", "Long")]
    public async Task An_exception_on_any_thread_is_reported_with_its_cause(string order, string cause)
    {
        await using var server = _home.LaunchProcess(["--MemoryMebibytesMax=256", "--DataGroups=1"],
            new() { ["DOTNET_STARTUP_HOOKS"] = typeof(StartupHook).Assembly.Location });
        // The first line of the log names the release, and the second shows that the node is starting.
        await Patiently.UntilAsync(() => server.Output.Count >= 2, "the node is starting");

        await server.Process.StandardInput.WriteLineAsync(order);
        await server.EndAsync();

        Assert.Contains($"The node stopped because of a failure: {cause}", string.Join('\n', server.Errors),
            StringComparison.Ordinal);
    }
}
