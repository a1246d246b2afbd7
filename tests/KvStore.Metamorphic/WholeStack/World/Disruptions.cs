using KvStore.Node.Health;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// Records when each node and group of one cluster last had a fault, a leader change or a hand-off. Each query returns
/// the description of such an event after the given time, or null.
/// </summary>
internal sealed class Disruptions(VirtualCluster cluster)
{
    private readonly Dictionary<NodeId, Disruption> _nodeFaults = [];
    private readonly Dictionary<GroupId, Disruption> _groupFaults = [], _leaderChanges = [], _handOffs = [];
    private readonly Dictionary<GroupId, VirtualNode?> _leaders = [];

    /// <summary>The last time at which the calls of one group may have waited for another group.</summary>
    private readonly Dictionary<(GroupId Waiting, GroupId Awaited), TimeSpan> _waits = [];
    private HashSet<(GroupId Group, AttemptId Id)> _prepared = [];

    public TimeSpan Now => TimeSpan.FromTicks(cluster.Clock.Now.Nanoseconds / TimeSpan.NanosecondsPerTick);

    /// <summary>Records the leader changes, and the hand-offs and locks that make groups wait for each other.</summary>
    public void Observe(ClusterMap map)
    {
        foreach (var group in map.Groups)
        {
            var leader = cluster.LeaderOf(group.Id);
            if (_leaders.GetValueOrDefault(group.Id) != leader)
                _leaderChanges[group.Id] = new(Now, $"group {group.Id} has changed its leader");
            _leaders[group.Id] = leader;
        }

        foreach (var handOff in map.HandOffs) ObserveHandOff(handOff);
        ObserveLocks(map);
    }

    /// <summary>Records a fault of these nodes, and of each group that has a replica on one of them.</summary>
    public void RecordFault(string fault, IEnumerable<VirtualNode> nodes, ClusterMap map)
    {
        foreach (var node in nodes)
        {
            _nodeFaults[node.Id] = new(Now, $"{fault} has affected node {node.Id}");
            foreach (var group in map.Groups.Where(group => HasReplica(group, node.Id)))
                _groupFaults[group.Id] = new(Now, $"{fault} has affected group {group.Id} on node {node.Id}");
        }

        static bool HasReplica(GroupDescriptor group, NodeId node) =>
            group.Replicas.Concat(group.Wanted).Any(replica => replica.Node == node);
    }

    /// <summary>Records a fault that spares the other groups on the same nodes.</summary>
    public void RecordFault(string fault, GroupId group) =>
        _groupFaults[group] = new(Now, $"{fault} has affected group {group}");

    /// <summary>
    /// Returns the nodes that are down, frozen, slow, sick or cut off, that have a bad link to a node which is not cut
    /// off, or that use any such node as a relay.
    /// </summary>
    public IEnumerable<VirtualNode> FindImpairedNodes()
    {
        var nodes = cluster.Nodes;
        var cutOff = nodes.Where(node => 2 * nodes.Count(peer => !IsCut(node, peer)) <= nodes.Count).ToList();
        var impaired = cutOff.Union(nodes.Where(node => IsUnwell(node) || HasBadLink(node))).ToList();

        return impaired.Union(cluster.Up.Where(UsesImpairedRelay));

        static bool IsUnwell(VirtualNode node) => !node.MayRun || node.Workers.SyncDelay > TimeSpan.Zero
            || node.Node.Health.Status.Ailment != Ailment.None;

        bool HasBadLink(VirtualNode node) =>
            nodes.Except(cutOff).Any(peer => IsCut(node, peer) || IsImpaired(node, peer) || IsImpaired(peer, node));

        bool IsImpaired(VirtualNode from, VirtualNode to) => cluster.Network.ImpairmentOf(from.Id, to.Id) is not null;

        bool IsCut(VirtualNode one, VirtualNode other) =>
            cluster.Network.IsCut(one.Id, other.Id) || cluster.Network.IsCut(other.Id, one.Id);

        bool UsesImpairedRelay(VirtualNode node) =>
            nodes.Any(peer => impaired.Exists(relay => relay.Id == node.Node.Links.RelayOf(peer.Id)));
    }

    /// <summary>Returns these groups, and all groups that they may have waited for since the given time.</summary>
    public List<GroupId> WithAwaited(IEnumerable<GroupId> groups, TimeSpan since)
    {
        var all = groups.Distinct().ToList();
        for (var next = 0; next < all.Count; next++)
        {
            var waits = _waits.Where(wait => wait.Key.Waiting == all[next] && wait.Value >= since);
            all.AddRange([.. waits.Select(wait => wait.Key.Awaited).Except(all)]);
        }

        return all;
    }

    public string? FindFault(IEnumerable<GroupId> groups, TimeSpan since) => Find(_groupFaults, groups, since);

    public string? FindFault(NodeId node, TimeSpan since) => Find(_nodeFaults, [node], since);

    public string? FindFaultOfAnyNode(TimeSpan since) => Find(_nodeFaults, _nodeFaults.Keys, since);

    public string? FindLeaderChange(IEnumerable<GroupId> groups, TimeSpan since) => Find(_leaderChanges, groups, since);

    public string? FindHandOff(IEnumerable<GroupId> groups, TimeSpan since) => Find(_handOffs, groups, since);

    private static string? Find<TKey>(Dictionary<TKey, Disruption> latest, IEnumerable<TKey> keys, TimeSpan since)
        where TKey : notnull =>
        keys.Select(latest.GetValueOrDefault).Where(each => each?.At >= since).MaxBy(each => each!.At)?.Description;

    /// <summary>A closed range opens only once the meta group and both data groups have taken their steps.</summary>
    private void ObserveHandOff(HandOff handOff)
    {
        GroupId[] dataGroups = [handOff.SourceGroup, handOff.TargetGroup];
        foreach (var group in dataGroups)
        {
            foreach (var awaited in dataGroups.Append(GroupId.Meta)) _waits[(group, awaited)] = Now;
            if (handOff.Phase != HandOffPhase.Aborted)
                _handOffs[group] = new(Now, $"hand-off {handOff.Id} has changed the ranges of group {group}");
        }
    }

    /// <summary>
    /// A transaction that keeps its locks from one observation to the next may be waiting for any other participant,
    /// including one that has not received its Prepare.
    /// </summary>
    private void ObserveLocks(ClusterMap map)
    {
        var prepared = cluster.Up.SelectMany(node => node.Node.LedReplicas)
            .SelectMany(replica => replica.Machine?.Parts.Open?.All.Select(part => (replica.Group, part.Id)) ?? [])
            .ToHashSet();

        foreach (var (waiting, _) in prepared.Where(_prepared.Contains))
            foreach (var awaited in map.Groups.Where(group => group.Id != GroupId.Meta))
                _waits[(waiting, awaited.Id)] = Now;
        _prepared = prepared;
    }

    private sealed record Disruption(TimeSpan At, string Description);
}
