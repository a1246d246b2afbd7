using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node;

/// <summary>
/// Divides the node's record memory, write-ahead log, write queues, sessions and leases among its replicas, and
/// divides them again whenever the cluster map changes the number of replicas. Thread-safe.
/// </summary>
internal sealed class NodeBudgets(NodeOptions options)
{
    /// <summary>
    /// The lower bound for a group's limits after they are divided, so that the largest request still fits.
    /// </summary>
    private const long GroupBytesMin = 8L << 20;

    private volatile BudgetAllocation _division = new(options.DataGroups, new Dictionary<GroupId, int>());

    /// <summary>
    /// The number of equal parts into which this node's record memory and log are divided (see <see cref="SharesOf"/>).
    /// </summary>
    public int Shares => _division.Shares;

    /// <summary>
    /// The number of log bytes after which a group is checkpointed. Each replica retains twice this amount, and the
    /// total for all replicas must fit into half of the write-ahead log.
    /// </summary>
    public long CheckpointBytes =>
        Math.Min(options.CheckpointLogBytes, options.WalTargetBytes / (4L * _division.Shares));

    /// <summary>
    /// Returns the number of equal parts, one per replica, into which a node's record memory and log are divided. The
    /// result is never below the usual number of replicas per node, because a node that has just joined receives its
    /// replicas one by one and must keep room for the later ones.
    /// </summary>
    public static int SharesOf(NodeId node, ClusterMap map) => Math.Max(
        map.Groups.Count(group => group.Id != GroupId.Meta && NodesOf(group).Contains(node)),
        Math.Clamp(map.Groups.Count - 1, 1, NewGroupPlanner.ReplicasPerNode));

    /// <summary>
    /// Returns a per-group limit, scaled down if a node of the group has unusually many replicas. The limits of all
    /// replicas on a node then add up to at most <see cref="NewGroupPlanner.ReplicasPerNode"/> times the configured
    /// value. The group's node with the most replicas determines the result, because every replica of the group stores
    /// the same sessions and leases.
    /// </summary>
    public long LimitOf(GroupId group, long configured) =>
        _division.Crowded.TryGetValue(group, out var replicas)
            ? Math.Max(Math.Min(configured, GroupBytesMin), configured * NewGroupPlanner.ReplicasPerNode / replicas)
            : configured;

    /// <summary>
    /// Recomputes the budgets. Call it for each new cluster map, before the replicas that the map adds are created.
    /// </summary>
    public void Divide(ClusterMap map, IRecordStoreFactory stores)
    {
        var shares = SharesOf(options.Id, map);
        stores.ShareAmong(shares);
        // Do not reduce the per-group limits while balancing is off, so that an upgraded cluster keeps its limits until
        // the operator enables balancing.
        _division = new BudgetAllocation(shares, map.Balancing == BalancingMode.Off ? [] : FindCrowded(map));
    }

    private static Dictionary<GroupId, int> FindCrowded(ClusterMap map)
    {
        var data = map.Groups.Where(group => group.Id != GroupId.Meta).ToList();
        var held = data.SelectMany(group => group.Replicas).CountBy(replica => replica.Node).ToDictionary();
        return data.Select(group => (group.Id, Replicas: group.Replicas.Max(replica => held[replica.Node])))
            .Where(group => group.Replicas > NewGroupPlanner.ReplicasPerNode).ToDictionary();
    }

    private static IEnumerable<NodeId> NodesOf(GroupDescriptor group) =>
        group.Replicas.Concat(group.Wanted).Select(replica => replica.Node);

    /// <param name="Shares">See <see cref="SharesOf"/>.</param>
    /// <param name="Crowded">The groups that have a node with more replicas than usual, each with the replica count of
    /// its fullest node.</param>
    private sealed record BudgetAllocation(int Shares, Dictionary<GroupId, int> Crowded);
}
