using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Computes how much data each group should store so that all nodes store about the same amount. Groups of equal size
/// would not achieve that, because nodes rarely have the same number of replicas. A group whose nodes have fewer
/// replicas should be larger.
/// </summary>
internal static class GroupSizeTargets
{
    private const double WeightMin = 0.7, WeightMax = 1.3;

    /// <summary>
    /// <c>NodeHigh</c> is the size that no node should exceed, as a multiple of the mean node size. <c>ToleranceMin</c>
    /// is the fraction by which a group may always exceed its target size.
    /// </summary>
    private const double NodeHigh = 1.25, ToleranceMin = 0.06;

    /// <summary>The weight of an imbalance between nodes, relative to an imbalance between groups.</summary>
    private const double NodePriority = 6;

    /// <summary>
    /// The exponent of the power mean that combines the sizes of a group's nodes. A high exponent lets the fullest node
    /// dominate the result.
    /// </summary>
    private const double Emphasis = 8;

    private const double Damping = 0.1;
    private const int Iterations = 50;

    /// <summary>Returns a weight for each group. The weights average 1 and depend only on replica placement.</summary>
    public static double[] WeightsOf(IReadOnlyList<GroupDescriptor> groups)
    {
        var indexes = new Dictionary<NodeId, int>();
        foreach (var replica in groups.SelectMany(group => group.Replicas)) indexes.TryAdd(replica.Node, indexes.Count);
        int[][] members = [.. groups.Select(group => group.Replicas.Select(each => indexes[each.Node]).ToArray())];
        var (weights, nodes) = (new double[groups.Count], new double[indexes.Count]);
        var fullness = new double[groups.Count];
        Array.Fill(weights, 1);
        for (var iteration = 0; iteration < Iterations; iteration++)
        {
            Array.Clear(nodes);
            for (var i = 0; i < members.Length; i++)
                foreach (var node in members[i]) nodes[node] += weights[i];
            for (var i = 0; i < members.Length; i++)
                fullness[i] = Math.Pow(members[i].Average(node => Math.Pow(nodes[node], Emphasis)), 1 / Emphasis);
            var mean = fullness.Average();
            for (var i = 0; i < members.Length; i++)
            {
                var wanted = 1 - NodePriority * (fullness[i] / mean - 1);
                weights[i] = Math.Clamp(weights[i] + Damping * (wanted - weights[i]), WeightMin, WeightMax);
            }
        }
        var scale = weights.Average();
        return [.. weights.Select(weight => weight / scale)];
    }

    /// <summary>
    /// Returns the fraction by which each group may exceed its target size. The fraction is lower for the groups of a
    /// node that would be fuller than the others even if all groups had their target sizes.
    /// </summary>
    public static double[] TolerancesOf(IReadOnlyList<GroupDescriptor> groups, double[] weights)
    {
        var nodes = groups.Index().SelectMany(each => each.Item.Replicas, (each, replica) => (replica.Node, each.Index))
            .ToLookup(each => each.Node, each => weights[each.Index]);
        var mean = nodes.Average(node => node.Sum());
        // Ignore a node that has a replica of every group, because moving ranges between groups cannot change its size.
        return
        [
            .. groups.Select(group => group.Replicas.Select(replica => nodes[replica.Node])
                .Min(node => node.Count() == groups.Count ? double.MaxValue : NodeHigh * mean / node.Sum() - 1))
                .Select(tolerance => Math.Clamp(tolerance, ToleranceMin, BalancingPolicy.SizeHigh - 1)),
        ];
    }
}
