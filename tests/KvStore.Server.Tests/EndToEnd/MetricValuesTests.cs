using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Indexes;
using KvStore.Client.Recipes;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Every metric that a node describes, and that the manual therefore lists, can have a value.</summary>
public sealed class MetricValuesTests
{
    /// <summary>
    /// These need TLS or an overload. OptionalTlsTests, FairShareTests and AdmissionControllerTests check their values.
    /// </summary>
    private static readonly string[] CheckedElsewhere =
        ["kvstore_plain_connections_total", "kvstore_share_refusals_total", "kvstore_overload_source_ratio"];

    [Fact]
    public async Task Every_metric_has_a_series_on_a_cluster_in_use_or_on_a_standby()
    {
        var pages = new List<Uri>();
        await using var primary = await StartAsync(2, isStandby: false);
        await using var standby = await StartAsync(1, isStandby: true);
        await using var client = await SingleNode.ConnectAsync(primary.Endpoints);
        await UseAsync(client);
        using var http = new HttpClient();
        var lines = await ScrapeAsync();
        var names = lines.Where(line => line.StartsWith("# TYPE", StringComparison.Ordinal))
            .Select(line => line.Split(' ')[2]).Except(CheckedElsewhere).ToList();
        Assert.Contains("kvstore_cluster_read_only 0", lines);

        foreach (var name in names)
            await Patiently.UntilAsync(async () => HasSeries(name, lines) || HasSeries(name, await ScrapeAsync()),
                $"{name} has a value");

        Task<SomeNodes> StartAsync(int count, bool isStandby) => SomeNodes.StartAsync(count, replicas: 1, options =>
        {
            pages.Add(new Uri($"http://{options.HttpAddress}/metrics"));
            return options with { DataGroups = 2, BalanceKeyspaceMebibytes = 0, BootstrapAsStandby = isStandby };
        });

        async Task<string[]> ScrapeAsync()
        {
            // While balancing is off, the leader surveys the ranges only on request.
            await client.Cluster.GetBalanceAsync();
            return string.Concat(await Task.WhenAll(pages.Select(page => http.GetStringAsync(page)))).Split('\n');
        }
    }

    private static bool HasSeries(string name, string[] lines) =>
        lines.Select(line => line.Split('{', ' ')[0]).Any(series => series == name || series == $"{name}_count");

    /// <summary>Creates a large prefix, an index, a job, both kinds of backup and a failed call.</summary>
    private static async Task UseAsync(KvClient client)
    {
        for (var i = 0; i < 100; i++) await client.PutAsync($"large/{i}", new byte[60_000]);
        var range = (await client.Cluster.MapAsync()).Ranges[0];
        await client.Indexes.CreateAsync(new KvIndexDefinition("user/", "email", new KvIndexField("/email")));
        await new KvWorkQueue(client, "mails").EnqueueAsync("job");
        await client.Cluster.History.BeginAsync(range, new KvHistoryHold("nightly", Log: 1, Run: 1));
        await client.Cluster.History.RecordBackupAsync();
        await Assert.ThrowsAsync<KvLockNotFoundException>(
            async () => await client.DeleteAsync("a", new KvWriteOptions { Fence = new KvFence("nobody", 1) }));
    }
}
