using System.Diagnostics;
using KvStore.Client;
using KvStore.Jepsen.Apis;
using KvStore.Jepsen.Apis.Bodies;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Offers a node more batches than it can serve, for longer than a call's time limit. The node must refuse some of them
/// without effect, and serve every call of a modest client.
/// </summary>
internal sealed class RunningCalls : ILimit
{
    private const string Prefix = "running/", Keys = $"/v1/keyspaces/{NodeApis.DefaultKeyspace}/keys/{Prefix}";
    private const int Callers = 600;

    private static readonly TimeSpan LoadTime = TimeSpan.FromSeconds(12), RetryPause = TimeSpan.FromSeconds(0.5),
        ModestPause = TimeSpan.FromSeconds(0.1);

    /// <summary>These items overwrite the same keys in every batch, so that the load leaves little data.</summary>
    private static readonly byte[] SharedItems =
        [.. Enumerable.Range(1, BatchBody.ItemsMax - 1).SelectMany(number => Put($"shared/{number}"))];

    private int _sent, _refused;

    public Task FillAsync(LimitClients clients) => clients.ApisWithoutRetries.EachAsync<HttpAdapter>(async http =>
    {
        var clock = Stopwatch.StartNew();
        var (acknowledged, modestCalls) = (0, CallModestlyAsync(clients, clock));
        await RepeatAsync(Callers, Callers, async _ =>
        {
            while (clock.Elapsed < LoadTime)
                if (await TryStoreMarkAsync(http)) Interlocked.Increment(ref acknowledged);
        });
        await modestCalls;

        var stored = await clients.Sdk.CountAsync(KvRange.Prefix($"{Prefix}marks/"));
        if (_refused == 0 || acknowledged == 0 || stored < acknowledged || stored > _sent - _refused)
            throw new InvalidOperationException($"Of {_sent} batches, {_refused} were refused, {acknowledged} were "
                + $"acknowledged and {stored} are stored. Expected refusals without effect, and stored successes.");
    });

    private static byte[] Put(string key) => BatchBody.Item(HttpMethod.Put, Keys + key, [1]);

    private static async Task CallModestlyAsync(LimitClients clients, Stopwatch clock)
    {
        while (clock.Elapsed < LoadTime)
        {
            await clients.Sdk.PutAsync($"{Prefix}modest", "1");
            await Task.Delay(ModestPause);
        }
    }

    /// <summary>Sends a batch whose first item writes a new key, and returns whether that item has succeeded.</summary>
    private async Task<bool> TryStoreMarkAsync(HttpAdapter http)
    {
        byte[] batch = [.. Put($"marks/{Interlocked.Increment(ref _sent)}"), .. SharedItems];
        List<BatchBody.Frame> frames = [];
        if (await Refusals.IsAcceptedAsync(Refusals.Exhausted, "the node is overloaded",
            async () => frames = await http.SendBatchAsync(batch)))
        {
            return frames.Where(frame => frame.Status is not (204 or 429 or 503 or 504)).ToList() is [var failed, ..]
                ? throw new InvalidOperationException($"An item of a batch has failed with status {failed.Status}.")
                : frames[0].Status == 204;
        }

        Interlocked.Increment(ref _refused);
        await Task.Delay(RetryPause);
        return false;
    }
}
