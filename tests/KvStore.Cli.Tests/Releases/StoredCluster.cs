using System.Text.Json.Nodes;
using KvStore.Server;
using KvStore.Server.Configuration;

namespace KvStore.Cli.Tests.Releases;

/// <summary>Nodes that run in the test's process on the data of an earlier release.</summary>
internal sealed class StoredCluster(
    IReadOnlyList<KvStoreServerOptions> nodes, Dictionary<string, string> environment, LineLog log) : IAsyncDisposable
{
    private readonly List<KvStoreServer> _servers = [];

    public IEnumerable<string> Endpoints => nodes.Select(node => node.ClientAddress);

    public async Task StartAsync()
    {
        foreach (var node in nodes) _servers.Add(await SingleNode.LaunchAsync(node, log));
        await Task.WhenAll(_servers.Select(server => server.WaitUntilReadyAsync())).WaitAsync(Patiently.Limit);
    }

    /// <summary>Runs kvctl against the given node or against all. It must succeed.</summary>
    public async Task<CliRun> RunAsync(string[] arguments, string? endpoint = null)
    {
        var run = await CliRun.OfAsync([.. arguments, "--timeout", "60s"], endpoint ?? string.Join(',', Endpoints),
            environment: environment);
        if (run.ExitCode != 0) Assert.Fail($"kvctl {string.Join(' ', arguments)}: {run.Error}");
        return run;
    }

    public async Task<JsonNode> JsonAsync(params string[] arguments) =>
        JsonNode.Parse((await RunAsync([.. arguments, "-o", "json"])).OutputBytes)!;

    /// <summary>Returns the names of the applications' keyspaces.</summary>
    public async Task<List<string>> KeyspacesAsync() =>
    [
        .. (await JsonAsync("keyspace", "list")).AsArray().Select(each => (string)each!["keyspace"]!)
            .Where(name => name != "system"),
    ];

    public async Task<List<StoredEntry>> ScanAsync(string keyspace, string[] options, string? endpoint = null)
    {
        var run = await RunAsync(["scan", "--keyspace", keyspace, "-o", "json", .. options], endpoint);
        return StoredEntry.Parse(LinesOf(run.OutputBytes));
    }

    public async ValueTask DisposeAsync()
    {
        // The data is discarded, so no node has to stop gracefully.
        foreach (var server in _servers) await server.DisposeAsync();
    }

    /// <summary>Decodes one line at a time, because a scan prints up to 70 MiB.</summary>
    private static IEnumerable<string> LinesOf(byte[] output)
    {
        using var reader = new StreamReader(new MemoryStream(output));
        while (reader.ReadLine() is { } line) yield return line;
    }
}
