using KvStore.Client;

namespace KvStore.Bench.Suite.Overload;

/// <summary>Calls through clients of the .NET SDK with their default settings.</summary>
internal sealed class SdkRequests(KvClient[] clients, LoadShape shape) : IRequests
{
    public int CallsPerRequest => 1;

    public static async Task<IRequests> ConnectAsync(LocalCluster cluster, LoadShape shape) =>
        new SdkRequests(await Task.WhenAll(Enumerable.Range(0, shape.Clients).Select(_ => cluster.ConnectAsync())),
            shape);

    public async ValueTask RunAsync(int caller, CallCounts counts)
    {
        var client = clients[caller % clients.Length];
        try
        {
            if (shape.DrawsGet()) await client.GetAsync(shape.AnyKey());
            else await client.PutAsync(shape.AnyKey(), shape.AnyValue());
            counts.AddSucceeded(1);
        }
        catch (KvException e) when (e.IsTransient || e.OutcomeUnknown)
        {
            counts.AddFailed(1, e.OutcomeUnknown ? 1 : 0);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in clients) await client.DisposeAsync();
    }
}
