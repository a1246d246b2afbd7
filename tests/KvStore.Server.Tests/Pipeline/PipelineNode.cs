using KvStore.Server.Tests.Http;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>A node without TLS that serves all APIs.</summary>
public sealed class PipelineNode : IAsyncLifetime
{
    public SingleNode Home { get; } = new();

    public HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Patiently.Limit };

    internal ApiClient Api(string keyspace = "default") => new(Http, Home.Endpoint, keyspace);

    public async Task InitializeAsync()
    {
        Home.Options = Home.Options with { ConsoleEnabled = true, BalanceNewCluster = false };
        await Home.InitializeAsync();
    }

    public Task DisposeAsync()
    {
        Http.Dispose();
        return Home.DisposeAsync();
    }
}
