using System.Globalization;
using KvStore.Jepsen.Disks;
using KvStore.Jepsen.Network;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Cuts off one replica of a data group so that it falls behind, destroys the nodes of the other two, and recovers with
/// kvctl as an operator would. Acknowledged writes are lost on purpose.
/// </summary>
internal sealed class RecoveryNemesis : INemesis
{
    private static readonly TimeSpan CommandTimeMax = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    public string Name => "recovery";

    public string Summary => "destroy a group's quorum while its survivor is behind, then recover and replace";

    public string? Unavailable => File.Exists(Kvctl) ? null : "KVSTORE_KVCTL does not name the kvctl program";

    public NetworkMode Wiring => NetworkMode.Proxies;

    public bool MovesReplicas => true;

    private static string Kvctl => Environment.GetEnvironmentVariable("KVSTORE_KVCTL") ?? "";

    public async Task StrikeAsync(NemesisContext context)
    {
        using var claim = await context.ClaimAsync([.. Enumerable.Range(0, context.Nodes)]);
        var map = await context.Client.Cluster.MapAsync();
        // Skip this fault until every group has recovered its three replicas. Otherwise destroying two nodes could
        // leave a group without any replica.
        if (context.IsOver || map.Groups.Any(group => group.Wanted.Count > 0 || group.Replicas.Count < 3)) return;
        var groups = map.Groups.Where(group => group.Id != 0).ToList();
        var nodes = groups[context.Random.Next(groups.Count)].Replicas.Select(replica => (int)replica.Node - 1)
            .OrderBy(_ => context.Random.Next()).ToArray();
        var (behind, lost) = (nodes[0], nodes[1..3]);
        var fault = context.Log.Begin(Name, $"lose {NemesisContext.Names(lost)} while node {behind + 1} is behind");
        SetLinks(context, behind, LinkCondition.Cut);
        await context.HoldAsync(3, 6);
        foreach (var node in lost) context.Cluster.Nodes[node].Kill();
        SetLinks(context, behind, LinkCondition.Good);
        var endpoint = context.Cluster.Endpoints[behind];
        await RunAsync(endpoint, "cluster", "recover", "--lost", string.Join(',', lost.Select(IdOf)), "--yes");
        foreach (var node in lost)
        {
            Wipe(context.Cluster.Disks[node].DataDirectory);
            context.Cluster.Nodes[node].Start();
        }
        foreach (var node in lost) await RunAsync(endpoint, "node", "replace", IdOf(node));
        context.Log.End(fault);
    }

    private static string IdOf(int node) => (node + 1).ToString(CultureInfo.InvariantCulture);

    private static void SetLinks(NemesisContext context, int node, LinkCondition condition)
    {
        foreach (var (from, to) in context.Network.Directions)
            if (from == node || to == node) context.Network.Between(from, to).Condition = condition;
    }

    private static void Wipe(string directory)
    {
        foreach (var folder in Directory.GetDirectories(directory)) Directory.Delete(folder, recursive: true);
        foreach (var file in Directory.GetFiles(directory)) File.Delete(file);
    }

    /// <summary>Repeats a command that fails, for example because a node is still starting.</summary>
    private static async Task RunAsync(string endpoint, params string[] command)
    {
        var began = TimeProvider.System.GetTimestamp();
        var seconds = CommandTimeMax.TotalSeconds.ToString(CultureInfo.InvariantCulture);
        while (true)
        {
            var (code, _, error) = await Shell.TryAsync("timeout",
                [seconds, Kvctl, .. command, "--endpoints", endpoint]);
            if (code == 0) return;
            if (TimeProvider.System.GetElapsedTime(began) > CommandTimeMax)
                throw new TimeoutException($"kvctl {string.Join(' ', command)}: exit code {code}: {error.Trim()}");
            await Task.Delay(Pause);
        }
    }
}
