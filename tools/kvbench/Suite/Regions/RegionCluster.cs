using System.Diagnostics;
using KvStore.Client;

namespace KvStore.Bench.Suite.Regions;

/// <summary>
/// A new cluster in three regions. Every node votes, and all leaders are in <see cref="RegionLayout.Home"/>.
/// </summary>
internal sealed class RegionCluster : IAsyncDisposable
{
    private const int Keys = 10_000;
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(25), TimeLimit = TimeSpan.FromMinutes(5);
    private static readonly byte[] Value = new byte[100];

    /// <summary>One prefix for each of the four ranges of the default keyspace.</summary>
    private static readonly string[] EveryRange = ["b/", "j/", "p/", "v/"];

    private readonly CancellationToken _interrupted;

    private RegionCluster(LocalCluster processes, CancellationToken interrupted)
    {
        (Processes, _interrupted) = (processes, interrupted);
        Admin = KvClient.Create(processes.Endpoints, new KvClientOptions { SimulatedRegion = null });
    }

    public LocalCluster Processes { get; }

    /// <summary>A client that reaches every node without delay.</summary>
    public KvClient Admin { get; }

    /// <summary>At least two key prefixes of the default keyspace, each in another group.</summary>
    public string[] Prefixes { get; private set; } = [];

    public static async Task<RegionCluster> StartAsync(Workspace workspace, RegionLayout layout)
    {
        var processes = LocalCluster.StartWith(workspace, workspace.Options.BasePort,
            new() { ["BalanceNewCluster"] = false, ["ReplicasPerGroup"] = layout.Nodes }, layout.ToArguments());
        var cluster = new RegionCluster(processes, workspace.Interrupted);
        try
        {
            await cluster.PrepareAsync();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    public static KvRangePlace RangeOf(KvClusterMap map, string key) =>
        map.Ranges.Last(r => r.Keyspace == "default" && string.CompareOrdinal(r.Keys.Start.ToString(), key) <= 0);

    /// <summary>
    /// Connects a client in the given region. Its timeout is long enough that calls outlast an outage, so that the
    /// outage can be measured.
    /// </summary>
    public Task<KvClient> ConnectFromAsync(string region) => KvClient.ConnectAsync(Processes.Endpoints,
        new KvClientOptions { SimulatedRegion = region, Timeout = TimeSpan.FromSeconds(30) }, _interrupted);

    public Task<KvClusterMap> MapAsync() => Admin.Cluster.MapAsync(_interrupted);

    public Task<KvNodeStatus[]> StatusOfAsync(IEnumerable<KvNode> nodes) =>
        Task.WhenAll(nodes.Select(node => Admin.Cluster.StatusAsync(node.ClientAddress, _interrupted)));

    public async ValueTask PutRandomKeyAsync(KvClient client)
    {
        var number = Random.Shared.Next(Keys);
        await client.PutAsync($"{Prefixes[number % Prefixes.Length]}{number}", Value);
    }

    /// <summary>Runs the work while a client near the leaders writes to every group at a fixed rate.</summary>
    public async Task<LoadResult> RunUnderLoadAsync(int putsPerSecond, Func<Task> work)
    {
        await using var client = await ConnectFromAsync(RegionLayout.Home);
        return await LoadDriver.RunOpenAsync(() => PutRandomKeyAsync(client), putsPerSecond, work());
    }

    /// <param name="goal">Completes the sentence "The benchmark waited for …".</param>
    /// <param name="isReached">Polled until it returns true.</param>
    /// <exception cref="BenchException">The goal was not reached in time.</exception>
    public async Task WaitForAsync(string goal, Func<Task<bool>> isReached)
    {
        for (var clock = Stopwatch.StartNew(); !await isReached(); await Task.Delay(Poll, _interrupted))
            if (clock.Elapsed > TimeLimit)
                throw new BenchException($"The benchmark waited for {goal}, and gave up after {TimeLimit}.");
    }

    public async ValueTask DisposeAsync()
    {
        await Admin.DisposeAsync();
        Processes.Dispose();
    }

    private async Task PrepareAsync()
    {
        var map = await MapAsync();
        // Apply the policy to every keyspace, including "system", whose placement also applies to locks. If all
        // keyspaces have the same policy, no range has to move.
        var policy = new KvPlacement { LeaderRegions = [RegionLayout.Home], Survive = KvSurvivalGoal.Region };
        await Task.WhenAll(map.Keyspaces.Select(each => Admin.Keyspaces.PlaceAsync(each.Name, policy, _interrupted)));
        await WaitForAsync("the placement policy", async () =>
            (await Admin.Keyspaces.ListAsync(_interrupted))
                .All(status => status is { Keyspace.Placement: not null, PlacementViolation: null }));
        // The nodes size their flow-control windows by the round-trip times, which take a few seconds to measure.
        await WaitForAsync("the nodes to measure their round trips", async () =>
            (await StatusOfAsync(map.Nodes)).All(status => status.RoundTrips.Count == map.Nodes.Count - 1));
        map = await MapAsync();
        Prefixes = [.. EveryRange.DistinctBy(prefix => RangeOf(map, prefix).Group)];
        if (Prefixes.Length < 2) throw new BenchException("The default keyspace must be in at least two groups.");
    }
}
