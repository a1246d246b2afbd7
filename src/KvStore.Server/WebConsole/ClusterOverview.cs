using KvStore.Protocol.Problems;
using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <param name="Health">"ready", "not ready", "no report", "frozen", "down" or "unreachable".</param>
internal sealed record NodeView(ulong Id, string Zone, string Address, string Health, string State, string? Version,
    ulong? UptimeMs, int Leaders, int Replicas, double? DiskFreeBytes, string Region, RoundTripView[] RoundTrips,
    MemoryView? Memory);

/// <param name="Level">As in <see cref="MemoryStatus.Level"/>.</param>
/// <param name="Uses">The largest comes first.</param>
internal sealed record MemoryView(ulong LimitBytes, ulong UsedBytes, uint Level, MemoryUseView[] Uses);

internal sealed record MemoryUseView(string Name, ulong Bytes);

internal sealed record RoundTripView(ulong Node, double Ms);

/// <param name="Role">The Raft role, "learner", "stopped", or the health of a node without a report.</param>
/// <param name="Lag">How many committed entries the replica has yet to apply, if that is known.</param>
internal sealed record ReplicaView(ulong Node, string Role, ulong? Lag);

internal sealed record GroupView(ulong Id, ulong? Leader, ulong? Keys, ReplicaView[] Replicas);

/// <param name="Progress">From 0 to 1, or null if it is not known.</param>
internal sealed record ActivityView(string Text, double? Progress);

internal sealed record OverviewView(ProblemView[] Problems, NodeView[] Nodes, GroupView[] Groups,
    ActivityView[] Activities, uint ClusterVersion, double? BackupAgeSeconds, double? FullBackupAgeSeconds,
    double? CertificateSeconds, StandbyView? Standby, LinkView[] Links);

/// <summary>Combines the cluster map with the reports of all nodes.</summary>
internal static class ClusterOverview
{
    public static async Task<OverviewView> ReadAsync(ConsoleCalls calls)
    {
        var map = await calls.MapAsync().ConfigureAwait(false);
        var ranges = ConsoleCalls.TryAsync(options => calls.Ranges.ListAsync(new(), options));
        var survey =
            new ClusterSurvey(calls.NodesOf(map), ConsoleCalls.NodeTimeout) { Map = map, IsForOverview = true };
        var reading = survey.ReadAsync(CancellationToken.None);
        await Task.WhenAll(ranges, reading).ConfigureAwait(false);
        return Combine(reading.Result, ranges.Result);
    }

    public static OverviewView Combine(ClusterReport cluster, ListRangesResponse? ranges)
    {
        var map = cluster.Map;
        GroupView[] groups = [.. map.Groups.Select(group => ViewOf(group, cluster))];
        NodeView[] nodes = [.. cluster.Nodes.Select(report => ViewOf(report, cluster, groups))];
        return new OverviewView([.. ClusterProblems.Find(cluster).Select(ProblemView.Of)], nodes, groups,
            [.. HandOffs(ranges), .. Activities(cluster, nodes)], map.ClusterVersion, cluster.BackupAgeSeconds,
            cluster.Nodes.Min(report => report.Max("backup_full_age_seconds")),
            cluster.Nodes.Min(report => report.CertificateSeconds), StandbyView.Of(map.Role), LinkView.All(cluster));
    }

    private static GroupView ViewOf(GroupDescriptor group, ClusterReport cluster)
    {
        var leader = cluster.LeaderOf(group);
        var leading = leader?.Replica(group.GroupId);
        return new GroupView(group.GroupId, leader?.Id, leading?.Keys,
        [
            .. from replica in @group.Replicas
            let report = cluster.Find(replica.NodeId)
            let status = report?.Replica(@group.GroupId)
            select new ReplicaView(replica.NodeId,
                report is null ? "unreachable" : report.Status is null ? HealthOf(report, cluster)
                    : replica.Learner ? "learner" : status?.Role ?? "stopped",
                leading is null || status is null
                    ? null : leading.CommitIndex - Math.Min(leading.CommitIndex, status.AppliedIndex)),
        ]);
    }

    private static string HealthOf(NodeReport report, ClusterReport cluster) => cluster.PresenceOf(report) switch
    {
        NodePresence.Reporting => report.Status!.Ready ? "ready" : "not ready",
        NodePresence.Running => "no report",
        NodePresence.Frozen => "frozen",
        NodePresence.Down => "down",
        _ => "unreachable",
    };

    private static NodeView ViewOf(NodeReport report, ClusterReport cluster, GroupView[] groups) => new(report.Id,
        report.Node.Zone, report.Node.ClientAddress, HealthOf(report, cluster),
        report.Node.State.ToString().ToLowerInvariant(), report.Status?.Version, report.Status?.UptimeMs,
        groups.Count(group => group.Leader == report.Id),
        groups.Count(group => group.Replicas.Any(replica => replica.Node == report.Id)),
        report.Max("disk_free_bytes"), report.Node.Region,
        [
            .. report.Status?.RoundTripMicroseconds.OrderBy(peer => peer.Key)
                .Select(peer => new RoundTripView(peer.Key, peer.Value / 1000.0)) ?? [],
        ], report.Status?.Memory is { } memory ? ViewOf(memory) : null);

    private static MemoryView ViewOf(MemoryStatus memory) => new(memory.LimitBytes, memory.UsedBytes, memory.Level,
        [.. from use in memory.BytesByUse orderby use.Value descending select new MemoryUseView(use.Key, use.Value)]);

    private static IEnumerable<ActivityView> HandOffs(ListRangesResponse? ranges) =>
        from range in ranges?.Ranges ?? []
        where range.HandOff is not null
        let handOff = range.HandOff
        let verb = handOff.Kind switch { HandOffKind.Split => "split", HandOffKind.Merge => "merged", _ => "moved" }
        select new ActivityView($"Range {range.Range.RangeId} is being {verb} (target group {handOff.TargetGroup}).",
            handOff.BytesTotal > 0 ? Math.Min(1, (double)handOff.BytesCopied / handOff.BytesTotal) : null);

    private static IEnumerable<ActivityView> Activities(ClusterReport cluster, NodeView[] nodes)
    {
        foreach (var node in nodes.Where(node => node is { State: "draining" or "leaving", Replicas: > 0 }))
            yield return new($"Node {node.Id} is draining. Replicas left to move: {node.Replicas}.", null);
        foreach (var group in cluster.Map.Groups)
        {
            var replicas = cluster.Nodes.Select(report => report.Replica(group.GroupId)).OfType<ReplicaStatus>();
            var keys = replicas.Max(replica => (double?)replica.Keys);
            var added = group.Wanted.Where(wanted => group.Replicas.All(had => had.ReplicaId != wanted.ReplicaId));
            var learners = group.Replicas.Where(replica => replica is { Learner: true, ReadReplica: false }
                && (group.GroupId != 0 || group.Wanted.Count > 0));
            foreach (var replica in learners.Concat(added))
                yield return new($"A replica of group {group.GroupId} is being built on node {replica.NodeId}.",
                    keys > 0 ? (cluster.Find(replica.NodeId)?.Replica(group.GroupId)?.Keys ?? 0) / keys : null);
            if (replicas.FirstOrDefault(replica => replica.Reconciliation.Length > 0) is { } recovering)
                yield return new($"Group {group.GroupId} is reconciling: {recovering.Reconciliation}.", null);
        }
    }
}
