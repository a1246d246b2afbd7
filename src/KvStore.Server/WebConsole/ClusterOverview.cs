using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <param name="Health">As in <see cref="NodeReport.Health"/>.</param>
internal sealed record NodeView(ulong Id, string Zone, string Address, string Health, string State, string? Version,
    ulong? UptimeMs, int Leaders, int Replicas, double? DiskFreeBytes, string Region, RoundTripView[] RoundTrips,
    MemoryView? Memory);

/// <param name="Level">As in <see cref="MemoryStatus.Level"/>.</param>
/// <param name="Uses">The largest comes first.</param>
internal sealed record MemoryView(ulong LimitBytes, ulong UsedBytes, uint Level, MemoryUseView[] Uses);

internal sealed record MemoryUseView(string Name, ulong Bytes);

internal sealed record RoundTripView(ulong Node, double Ms);

/// <param name="Role">The Raft role, or "learner", "stopped", "slow" or "down".</param>
/// <param name="Lag">How many committed entries the replica has yet to apply, if that is known.</param>
internal sealed record ReplicaView(ulong Node, string Role, ulong? Lag);

internal sealed record GroupView(ulong Id, ulong? Leader, ulong? Keys, ReplicaView[] Replicas);

/// <param name="Progress">From 0 to 1, or null if it is not known.</param>
internal sealed record ActivityView(string Text, double? Progress);

internal sealed record OverviewView(ProblemView[] Problems, NodeView[] Nodes, GroupView[] Groups,
    ActivityView[] Activities, uint ClusterVersion, double? BackupAgeSeconds, double? FullBackupAgeSeconds,
    double? CertificateSeconds, StandbyView? Standby);

/// <summary>Combines the cluster map with the reports of all nodes.</summary>
internal static class ClusterOverview
{
    public static async Task<OverviewView> ReadAsync(ConsoleCalls calls)
    {
        var map = await calls.MapAsync().ConfigureAwait(false);
        var ranges = ConsoleCalls.TryAsync(options => calls.Ranges.ListAsync(new(), options));
        var reading = Task.WhenAll(map.Nodes.Select(node => NodeReport.ReadAsync(calls, node)));
        await Task.WhenAll(ranges, reading).ConfigureAwait(false);
        return Combine(map, ranges.Result.Response, reading.Result);
    }

    public static OverviewView Combine(ClusterMap map, ListRangesResponse? ranges, NodeReport[] received)
    {
        var reports = NodeReport.MarkSlow(received);
        var byId = reports.ToDictionary(report => report.Id);
        GroupView[] groups = [.. map.Groups.Select(group => ViewOf(group, byId))];
        NodeView[] nodes = [.. reports.Select(report => ViewOf(report, groups))];
        var standby = StandbyView.Of(map.Role);
        var problems = ClusterProblems.Find(reports, groups).Concat(standby?.FindProblems() ?? []);
        return new OverviewView([.. problems.OrderByDescending(each => each.IsCritical)],
            nodes, groups, [.. HandOffs(ranges), .. Activities(map, byId, nodes)], map.ClusterVersion,
            NodeReport.BackupAgeSeconds(reports), reports.Min(report => report.Max("backup_full_age_seconds")),
            reports.Min(report => report.CertificateSeconds), standby);
    }

    private static GroupView ViewOf(GroupDescriptor group, Dictionary<ulong, NodeReport> reports)
    {
        var leader = reports.Values.Where(report => report.Replica(group.GroupId)?.Role == "leader")
            .MaxBy(report => report.Replica(group.GroupId)!.Term);
        var leading = leader?.Replica(group.GroupId);
        if (leader is null && reports.GetValueOrDefault(group.LeaderNode) is { IsSlow: true } slow) leader = slow;
        return new GroupView(group.GroupId, leader?.Id, leading?.Keys,
        [
            .. from replica in @group.Replicas
            let report = reports.GetValueOrDefault(replica.NodeId)
            let status = report?.Replica(@group.GroupId)
            select new ReplicaView(replica.NodeId,
                report is null or { Status: null, IsSlow: false } ? "down" : replica.Learner ? "learner"
                    : report.IsSlow ? "slow" : status?.Role ?? "stopped",
                leading is null || status is null
                    ? null : leading.CommitIndex - Math.Min(leading.CommitIndex, status.AppliedIndex)),
        ]);
    }

    private static NodeView ViewOf(NodeReport report, GroupView[] groups) => new(report.Id, report.Node.Zone,
        report.Node.ClientAddress, report.Health,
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

    private static IEnumerable<ActivityView> Activities(ClusterMap map, Dictionary<ulong, NodeReport> reports,
        NodeView[] nodes)
    {
        foreach (var node in nodes.Where(node => node is { State: "draining" or "leaving", Replicas: > 0 }))
            yield return new($"Node {node.Id} is draining. Replicas left to move: {node.Replicas}.", null);
        foreach (var group in map.Groups)
        {
            var replicas = reports.Values.Select(report => report.Replica(group.GroupId)).OfType<ReplicaStatus>();
            var keys = replicas.Max(replica => (double?)replica.Keys);
            var added = group.Wanted.Where(wanted => group.Replicas.All(had => had.ReplicaId != wanted.ReplicaId));
            var learners = group.Replicas.Where(replica => replica is { Learner: true, ReadReplica: false }
                && (group.GroupId != 0 || group.Wanted.Count > 0));
            foreach (var replica in learners.Concat(added))
                yield return new($"A replica of group {group.GroupId} is being built on node {replica.NodeId}.",
                    keys > 0 ? (reports.GetValueOrDefault(replica.NodeId)?.Replica(group.GroupId)?.Keys ?? 0) / keys
                        : null);
            if (replicas.FirstOrDefault(replica => replica.Reconciliation.Length > 0) is { } recovering)
                yield return new($"Group {group.GroupId} is reconciling: {recovering.Reconciliation}.", null);
        }
    }
}
