using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>Waits until the groups have reconciled their fences and leases. The nodes do the work themselves.</summary>
internal static class ReconciliationWait
{
    /// <summary>The first cluster version in which groups reconcile.</summary>
    public const int ClusterVersion = 3;

    /// <summary>A group can finish notifying another one between the two status calls of a single poll.</summary>
    private const int QuietPollsMin = 2;
    private const int PollsPerReport = 50;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    public static async Task RunAsync(KvClient client, KvClusterMap map, IReadOnlyCollection<ulong> lost,
        TextWriter progress, CancellationToken cancellationToken)
    {
        if (map.ClusterVersion < ClusterVersion) return;
        var survivors = map.Nodes.Where(node => !lost.Contains(node.Id) && node.State != KvNodeState.Expected).ToList();
        // A new leader reports nothing to reconcile until it has applied the log that it was elected with.
        var logEnds = new Dictionary<ulong, ulong>();
        for (var (polls, quiet) = (1, 0); quiet < QuietPollsMin; polls++)
        {
            await Task.Delay(Pause, cancellationToken).ConfigureAwait(false);
            var statuses = await Task.WhenAll(
                survivors.Select(node => client.Cluster.StatusAsync(node.ClientAddress, cancellationToken)))
                .ConfigureAwait(false);
            var leaders = statuses.SelectMany(status => status.Replicas).Where(replica => replica.Role == "leader")
                .ToLookup(replica => replica.Group);
            var pending = map.Groups
                .Select(group => (group.Id, Work: WorkOf(leaders[group.Id].MaxBy(leader => leader.Term), logEnds)))
                .Where(group => group.Work.Length > 0).ToList();
            quiet = pending.Count == 0 ? quiet + 1 : 0;
            if (polls % PollsPerReport != 0) continue;
            foreach (var (group, work) in pending)
                progress.WriteLine(string.Create(CultureInfo.InvariantCulture, $"kvctl: group {group} {work}"));
        }
    }

    private static string WorkOf(KvReplicaStatus? leader, Dictionary<ulong, ulong> logEnds)
    {
        if (leader is null) return "has no leader; check it with kvctl cluster status";
        var end = Math.Min(logEnds.GetValueOrDefault(leader.Group, ulong.MaxValue), leader.LastIndex);
        logEnds[leader.Group] = end;
        return leader.AppliedIndex < end ? "is applying its log" : leader.Reconciliation;
    }
}
