using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Computes how much of the data each group should hold so that the nodes become even. Equal groups do not suffice,
/// because replicas rarely divide evenly: a group on nodes with fewer replicas should be larger.
/// </summary>
internal static class GroupShares
{
    private const double WeightMin = 0.7, WeightMax = 1.3;

    /// <summary>How much more an uneven node matters than an uneven group.</summary>
    private const double NodePriority = 6;

    private const double Damping = 0.1;
    private const int Iterations = 50;

    /// <summary>Returns a weight for each group. The mean is 1, and only the placement matters.</summary>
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
            Array.Clear(fullness);
            for (var i = 0; i < members.Length; i++)
                foreach (var node in members[i]) fullness[i] += nodes[node] / members[i].Length;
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
}
