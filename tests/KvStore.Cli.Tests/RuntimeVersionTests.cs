namespace KvStore.Cli.Tests;

public sealed class RuntimeVersionTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task The_first_log_line_the_status_and_a_metric_name_the_runtime()
    {
        using var log = new LineLog();
        _node.Loggers = log;
        await _node.InitializeAsync();
        using var http = new HttpClient();

        var status = await CliRun.OfAsync(["cluster", "status", "-o", "json", "--timeout", "60s"], _node.Endpoint);
        var metrics = await http.GetStringAsync(new Uri($"http://{_node.Options.HttpAddress}/metrics"));

        Assert.EndsWith($" on .NET {Environment.Version}.", log.Lines[0], StringComparison.Ordinal);
        Assert.Matches($"\"runtime\": *\"{Environment.Version}\"", status.Output);
        Assert.Contains($"\nkvstore_runtime_info{{version=\"{Environment.Version}\"}} 1\n", metrics,
            StringComparison.Ordinal);
    }
}
