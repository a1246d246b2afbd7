using KvStore.Client;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Sets random placement policies, often before the cluster has finished applying the previous policy. The changes make
/// the cluster add and remove voters and read replicas, and move leaders and ranges.
/// </summary>
internal sealed class PlacementNemesis : INemesis
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(5);

    public string Name => "placement";

    public string Summary => "change the placement policies of keyspaces";

    public NetworkMode Wiring => NetworkMode.Proxies;

    public bool MovesReplicas => true;

    public bool NeedsRegions => true;

    public TimeSpan FaultIntervalMax => TimeSpan.FromSeconds(1);

    public async Task StrikeAsync(NemesisContext context)
    {
        var keyspace = context.Random.Next(4) == 0 ? "system" : "default";
        var policy = context.Random.Next(6) == 0 ? null : Pick(context);
        using var limit = new CancellationTokenSource(WaitMax);
        try
        {
            await context.Client.Keyspaces.PlaceAsync(keyspace, policy, limit.Token);
        }
        catch (Exception e) when (e is KvException { IsTransient: true } or KvPreconditionFailedException
            || e is OperationCanceledException && limit.IsCancellationRequested)
        {
            // Another fault blocked the call, or the active nodes cannot satisfy the policy.
            return;
        }
        // Log a fault only for an accepted policy. If the cluster refuses every policy, the run then has no faults and
        // does not pass.
        context.Log.End(context.Log.Begin(Name, $"place {keyspace} {Describe(policy)}"));
    }

    private static KvPlacement Pick(NemesisContext context)
    {
        var random = context.Random;
        string[] regions = [.. context.Regions.Names.Distinct().OrderBy(_ => random.Next())];
        // Give half of the policies few voters. That leaves some regions without a voter, and only such regions get a
        // read replica.
        return random.Next(2) == 0
            ? new() { LeaderRegions = regions[..1], Replicas = random.Next(1, 4), ReadRegions = regions[1..] }
            : new()
            {
                LeaderRegions = regions[..random.Next(1, 3)], Survive = KvSurvivalGoal.Region,
                Replicas = random.Next(2) == 0 ? 3 : context.Nodes,
            };
    }

    private static string Describe(KvPlacement? policy) => policy is null ? "--clear"
        : $"--leader-region {string.Join(',', policy.LeaderRegions)} --replicas {policy.Replicas} "
            + (policy.Survive == KvSurvivalGoal.Region ? "--survive region"
                : $"--read-regions {string.Join(',', policy.ReadRegions)}");
}
