using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli.Membership;

/// <summary>
/// Describes a drain: the data left on the node, the estimated completion time and the pending steps.
/// </summary>
internal sealed class DrainProgress(ulong node)
{
    private const ulong MetaGroup = 0;

    private (int Replicas, ulong Keys)? _first;

    /// <summary>Describes the state of each remaining group. Returns an empty string if no group remains.</summary>
    public string Reasons(KvClusterMap map, IReadOnlyList<NodeState> states) => string.Join("; ",
        Left(map).Select(group => $"group {group.Id} {Reason(group, states)}").Concat(
            map.Groups.Where(group => group.Leader == node && !Left(map).Contains(group))
                .Select(group => $"group {group.Id} is changing its leader")));

    /// <summary>
    /// Returns a summary such as "node 3: 2 of 4 replicas left, 1200 keys, 950 keys/s, until about 14:07:31".
    /// </summary>
    public string Extent(KvClusterMap map, IReadOnlyList<NodeState> states, TimeSpan elapsed, DateTimeOffset now)
    {
        var left = Left(map).ToList();
        var held = states.FirstOrDefault(state => state.Node.Id == node)?.Status?.Replicas ?? [];
        var keys =
            left.Aggregate(0UL, (sum, group) => sum + (held.FirstOrDefault(each => each.Group == group.Id)?.Keys ?? 0));
        var first = _first ??= (left.Count, keys);
        var text = $"node {node}: {left.Count} of {first.Replicas} replicas left, {keys} keys";
        if (keys >= first.Keys || elapsed <= TimeSpan.Zero) return text;
        var rate = (first.Keys - keys) / elapsed.TotalSeconds;
        return string.Create(CultureInfo.InvariantCulture,
            $"{text}, {rate:0} keys/s, until about {now + TimeSpan.FromSeconds(keys / rate):HH:mm:ss}");
    }

    /// <summary>
    /// Returns the reason why a drained node cannot leave the cluster yet, or null if it is about to leave.
    /// </summary>
    public string? RemovalBlocker(KvClusterMap map, IReadOnlyList<NodeState> states)
    {
        var voters = map.Groups.Where(group => group.Id == MetaGroup).SelectMany(group => group.Replicas)
            .Where(replica => replica.Kind == KvReplicaKind.Voter);
        return Answers(node, states) && WaitsFor(voters, states) is { } silent
            ? $"node {node} {silent}: start, replace or remove that node" : null;
    }

    /// <summary>
    /// Returns the data groups that still involve the node. Its meta group replica remains until the node is removed.
    /// </summary>
    private IEnumerable<KvGroup> Left(KvClusterMap map) => map.Groups.Where(
        group => group.Id != MetaGroup && group.Replicas.Concat(group.Wanted).Any(replica => replica.Node == node));

    private string Reason(KvGroup group, IReadOnlyList<NodeState> states)
    {
        if (WaitsFor(group.Replicas.Where(replica => !replica.IsReadReplica), states) is { } silent) return silent;
        var coming =
            group.Wanted.FirstOrDefault(wanted => !wanted.IsReadReplica && !group.Replicas.Any(
                replica => replica.Id == wanted.Id && replica.Kind == KvReplicaKind.Voter));
        if (coming is null) return group.Wanted.Count > 0 ? "is removing the old replica" : "is queued";
        return Answers(coming.Node, states)
            ? $"is being copied to node {coming.Node}" : $"waits for node {coming.Node}, which does not respond";
    }

    private string? WaitsFor(IEnumerable<KvReplica> replicas, IReadOnlyList<NodeState> states)
    {
        var silent = replicas.Select(replica => replica.Node).Distinct()
            .Where(other => other != node && !Answers(other, states)).ToList();
        return silent.Count == 0 ? null : $"waits for node {string.Join(" and ", silent)}, which does not respond";
    }

    private static bool Answers(ulong id, IReadOnlyList<NodeState> states) =>
        states.Any(state => state.Node.Id == id && state.Status is not null);
}
