using KvStore.Client;
using KvStore.Jepsen.Nemeses;

namespace KvStore.Jepsen.Runs;

/// <summary>Checks that no replica has failed, and that replicas at the same index have the same hash.</summary>
internal static class ReplicaHashCheck
{
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(10);

    /// <returns>The first problem, or null.</returns>
    public static async Task<string?> DifferenceAsync(LeaderFinder leaders, int nodes)
    {
        var replicas = new List<(int Node, KvReplicaStatus Replica)>();
        for (var node = 0; node < nodes; node++)
        {
            if (await leaders.StatusAsync(node, AskTimeout) is not { } status) continue;
            foreach (var replica in status.Replicas) replicas.Add((node + 1, replica));
        }
        return Difference(replicas);
    }

    /// <summary>
    /// Describes the first problem among the replicas, or returns null. Removed replicas are ignored, because a node
    /// lists them until it has deleted them.
    /// </summary>
    public static string? Difference(IEnumerable<(int Node, KvReplicaStatus Replica)> replicas)
    {
        var seen = new Dictionary<(ulong Group, ulong Applied), (int Node, string Hash)>();
        foreach (var (node, replica) in replicas.Where(each => !each.Replica.IsRemoved))
        {
            if (replica.StoppedReason.Length > 0)
                return $"node {node} stopped its replica of group {replica.Group}: {replica.StoppedReason}";
            if (!seen.TryAdd((replica.Group, replica.AppliedIndex), (node, replica.StateHash))
                && seen[(replica.Group, replica.AppliedIndex)] is var other && other.Hash != replica.StateHash)
                return $"nodes {other.Node} and {node} hold different states of group {replica.Group} at "
                    + $"index {replica.AppliedIndex}";
        }
        return null;
    }
}
