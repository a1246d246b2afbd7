using System.Diagnostics;
using System.Globalization;
using KvStore.Client;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Scans;

/// <summary>The client whose small calls must not notice the large reads. It also reads the nodes' metrics.</summary>
internal sealed class Bystander(ProcessCluster cluster, KvClient client) : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    /// <summary>Puts and gets a key in the scanned group and in another keyspace, until it is stopped.</summary>
    public async Task<TimeSpan> MeasureLongestCallAsync(CancellationToken stop)
    {
        var longest = TimeSpan.Zero;
        while (!stop.IsCancellationRequested)
        {
            foreach (var name in (string[])[ScannedData.Keyspace, "default"])
            {
                var keyspace = client.Keyspace(name);
                await TimeAsync(async () => await keyspace.PutAsync("bystander", "1"));
                await TimeAsync(async () => await keyspace.GetAsync("bystander"));
            }
            await Task.Delay(Interval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        return longest;

        async Task TimeAsync(Func<Task> call)
        {
            var began = Stopwatch.GetTimestamp();
            await call();
            if (Stopwatch.GetElapsedTime(began) is var time && time > longest) longest = time;
        }
    }

    public async Task<(double Elections, double CollectionSeconds)> ReadCountersAsync(
        CancellationToken cancellationToken)
    {
        var pages = await Task.WhenAll(cluster.Nodes.Select(node =>
            _http.GetStringAsync(new Uri($"http://{node.Ports.Host}:{node.Ports.Http}/metrics"), cancellationToken)));
        return (Sum("kvstore_elections_won_total{"), Sum("kvstore_stall_seconds_total{cause=\"garbage_collection\""));

        double Sum(string series) => pages.SelectMany(page => page.Split('\n'))
            .Where(line => line.StartsWith(series, StringComparison.Ordinal))
            .Select(line => double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture))
            .DefaultIfEmpty(double.NaN).Sum();
    }

    public void Dispose() => _http.Dispose();
}
