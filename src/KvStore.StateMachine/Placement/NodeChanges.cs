using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>Adds, removes and updates nodes in the cluster map.</summary>
internal static class NodeChanges
{
    /// <summary>
    /// An upper bound on the map revisions and replica ids that lost nodes may have assigned without the survivors'
    /// knowledge.
    /// </summary>
    public const ulong LostChangesMax = 1_000_000;

    /// <summary>
    /// Adds a node with the next unused id. The id of the node's data directory (its incarnation) distinguishes a retry
    /// by the same process from a different process at the same address.
    /// </summary>
    public static MapChange Add(ClusterMap map, NodeRecord record)
    {
        if (record.Incarnation.IsEmpty != record.Expected)
            return MapChange.Refused(new(RefusalCode.NodeWithoutIncarnation));
        if (!record.Expected && map.Nodes.FirstOrDefault(
            node => node.Incarnation.Span.SequenceEqual(record.Incarnation.Span)) is { } known)
            return MapChange.None(known.Id.Value) with { Node = known };
        if (map.Nodes.FirstOrDefault(node => node.IsExpected && (record.NodeId == 0 || record.NodeId == node.Id.Value)
            && (node.ClientAddress, node.PeerAddress) == (record.ClientAddress, record.PeerAddress)) is { } expected)
            return Arrive(map, expected, record);
        var (wanted, next) = (new NodeId(record.NodeId), new NodeId(map.LastNode.Value + 1));
        if (wanted != NodeId.None && wanted != next)
            return MapChange.Refused(map.Find(wanted) switch
            {
                null => new(RefusalCode.NodeIdOutOfOrder, next, wanted),
                { IsExpected: true } other =>
                    new(RefusalCode.NodeExpectedElsewhere, wanted, other.ClientAddress, other.PeerAddress),
                _ => new(RefusalCode.NodeExists, wanted),
            });
        if (AddressProblem(map, NodeId.None, record.ClientAddress, record.PeerAddress) is { } problem)
            return MapChange.Refused(problem);
        var added = new NodeDescriptor(next, record.ClientAddress, record.PeerAddress, record.Zone)
        {
            Incarnation = record.Incarnation.Memory, IsExpected = record.Expected, Region = RegionOf(map, record),
        };
        var changed = map.Next(nodes: [.. map.Nodes, added], lastNode: added.Id);
        return MapChange.To(changed, added.Id.Value) with { Node = added };
    }

    private static MapChange Arrive(ClusterMap map, NodeDescriptor expected, NodeRecord record)
    {
        if (record.Expected) return MapChange.None(expected.Id.Value) with { Node = expected };
        var node = expected with
        {
            Incarnation = record.Incarnation.Memory, Zone = record.Zone, Region = RegionOf(map, record),
            IsExpected = false,
        };
        return With(map, node) with { Node = node, Number = node.Id.Value };
    }

    private static string RegionOf(ClusterMap map, NodeRecord record) =>
        map.Supports(ClusterFeature.Regions) ? record.Region : "";

    /// <summary>Removes a node. All its replicas must already have been moved to other nodes.</summary>
    public static MapChange Remove(ClusterMap map, NodeId id)
    {
        if (map.Find(id) is null)
            return map.WasRemoved(id) ? MapChange.None() : MapChange.Refused(new(RefusalCode.NoSuchNode, id));
        var held = map.Groups.Where(group => group.Replicas.Concat(group.Wanted).Any(replica => replica.Node == id))
            .Select(group => group.Id).ToList();
        if (held.Count > 0)
            return MapChange.Refused(new(RefusalCode.NodeHasReplicas, id, held.Count, string.Join(", ", held)));
        return MapChange.To(map.Next(nodes: [.. map.Nodes.Where(node => node.Id != id)]));
    }

    /// <summary>
    /// Gives the identity of a lost node to an empty data directory. The node's replicas are lost too. They are
    /// replaced under new ids (<see cref="MapChangePlanner"/>), because the old replicas' Raft votes have been lost.
    /// </summary>
    public static MapChange Replace(ClusterMap map, ReplaceNode command)
    {
        var id = new NodeId(command.NodeId);
        if (map.Find(id) is not { } node) return MapChange.Refused(new(RefusalCode.NoSuchNode, id));
        if (command.Incarnation.IsEmpty) return MapChange.Refused(new(RefusalCode.NodeWithoutIncarnation));
        if (map.Nodes.FirstOrDefault(
            other => other.Incarnation.Span.SequenceEqual(command.Incarnation.Span)) is { } known)
            return known.Id == id ? MapChange.None(id.Value) with { Node = known }
                : MapChange.Refused(new(RefusalCode.ReplacementIsOtherNode, known.Id, id));
        if (command.ClientAddress.Length + command.PeerAddress.Length > 0)
        {
            if (AddressProblem(map, id, command.ClientAddress, command.PeerAddress) is { } problem)
                return MapChange.Refused(problem);
            node = node with { ClientAddress = command.ClientAddress, PeerAddress = command.PeerAddress };
        }
        // Raise LostReplica by at least one at each replacement, so that its value shows which of a node's data
        // directories is newer.
        var lost = new ReplicaId(Math.Max(map.LastReplica.Value, node.LostReplica.Value + 1));
        node = node with
        {
            Incarnation = command.Incarnation.Memory, LostReplica = lost, ReplaceRequest = command.RequestId,
        };
        return With(map, node, lost) with { Node = node, Number = id.Value };
    }

    /// <summary>
    /// Begins the cluster's next epoch after a quorum loss. All replicas of the lost nodes are marked as lost, and the
    /// nodes have no data directory until they are replaced.
    /// </summary>
    public static MapChange GiveUp(ClusterMap map, QuorumRecovery recovery)
    {
        if (!map.Supports(ClusterFeature.RecoveryAfterReplacement)) recovery = recovery with { LostVoter = default };
        var isRecorded = recovery.LostVoter == ReplicaId.None
            || map.Recoveries.Any(earlier => earlier.LostVoter == recovery.LostVoter);
        if (isRecorded && !map.Nodes.Any(IsToGo)) return MapChange.None();
        var lost = new ReplicaId(map.LastReplica.Value + LostChangesMax);
        var nodes =
            map.Nodes.Select(node => IsToGo(node) ? node with { Incarnation = default, LostReplica = lost } : node);
        return MapChange.To(map.Next(nodes: [.. nodes], lastReplica: lost).After(recovery, LostChangesMax));

        bool IsToGo(NodeDescriptor node) =>
            recovery.LostNodes.Contains(node.Id) && node is { IsGivenUp: false, IsExpected: false };
    }

    public static MapChange SetAddresses(ClusterMap map, SetNodeAddresses command)
    {
        var id = new NodeId(command.NodeId);
        if (map.Find(id) is not { } node) return MapChange.Refused(new(RefusalCode.NoSuchNode, id));
        if (AddressProblem(map, id, command.ClientAddress, command.PeerAddress) is { } problem)
            return MapChange.Refused(problem);
        var changed = node with
        {
            ClientAddress = command.ClientAddress, PeerAddress = command.PeerAddress, EtcdPorts = command.EtcdPorts,
        };
        return changed == node ? MapChange.None() : With(map, changed);
    }

    public static MapChange SetLocation(ClusterMap map, SetNodeLocation command)
    {
        var id = new NodeId(command.NodeId);
        if (map.Find(id) is not { } node) return MapChange.Refused(new(RefusalCode.NoSuchNode, id));
        var changed = node with { Region = command.Region, Zone = command.Zone };
        return changed == node ? MapChange.None() : With(map, changed);
    }

    public static MapChange SetCapacity(ClusterMap map, SetNodeCapacity command) =>
        map.Find(new NodeId(command.NodeId)) is { } node && node.GroupsMax != command.GroupsMax
            ? With(map, node with { GroupsMax = (int)command.GroupsMax }) : MapChange.None();

    public static MapChange SetLeaderEviction(ClusterMap map, SetLeaderEviction command)
    {
        var id = new NodeId(command.NodeId);
        if (map.Find(id) is not { } node) return MapChange.Refused(new(RefusalCode.NoSuchNode, id));
        return node.LeadersEvicted == command.Evicted
            ? MapChange.None() : With(map, node with { LeadersEvicted = command.Evicted });
    }

    public static MapChange SetState(ClusterMap map, SetNodeState command)
    {
        var (id, state) = (new NodeId(command.NodeId), (NodeState)command.State);
        if (map.Find(id) is not { } node) return MapChange.Refused(new(RefusalCode.NoSuchNode, id));
        if (!Enum.IsDefined(state)) return MapChange.Refused(new(RefusalCode.UnknownNodeState, command.State));
        if (node.State == state) return MapChange.None();
        if ((node.State, state) is (NodeState.Leaving, NodeState.Draining))
            return MapChange.Refused(new(RefusalCode.NodeIsLeaving, id));
        if (node.State == NodeState.Active && DrainCapacityError(map, id) is { } problem)
            return MapChange.Refused(problem);
        return With(map, node with { State = state });
    }

    /// <summary>
    /// Returns an error if some group has no other node for its replica on this node, and otherwise null. The meta
    /// group is exempt, because it has a replica on every node and simply shrinks.
    /// </summary>
    private static Refusal? DrainCapacityError(ClusterMap map, NodeId id)
    {
        var others = map.Nodes.Count(node => node.Id != id
            && node is { State: NodeState.Active, IsExpected: false, IsGivenUp: false });
        if (others == 0) return new(RefusalCode.LastActiveNode, id);
        foreach (var group in map.Groups)
        {
            var replicas = (group.Wanted.Count > 0 ? group.Wanted : group.Replicas)
                .Where(replica => !replica.IsReadReplica).ToList();
            if (group.Id != GroupId.Meta && replicas.Count > others && replicas.Any(replica => replica.Node == id))
                return new(RefusalCode.TooFewNodesToDrain, others + 1, replicas.Count);
        }
        return null;
    }

    private static MapChange With(ClusterMap map, NodeDescriptor node, ReplicaId? last = null) =>
        MapChange.To(map.Next(nodes: [.. map.Nodes.Where(other => other.Id != node.Id), node], lastReplica: last));

    private static Refusal? AddressProblem(ClusterMap map, NodeId self, string client, string peer)
    {
        if (!HasPort(client)) return new(RefusalCode.InvalidClientAddress, client);
        if (!HasPort(peer)) return new(RefusalCode.InvalidPeerAddress, peer);
        if (client == peer) return new(RefusalCode.SameClientAndPeerAddress, client);
        foreach (var address in (string[])[client, peer])
            if (map.Nodes.FirstOrDefault(
                node => node.Id != self && (node.ClientAddress == address || node.PeerAddress == address)) is { } owner)
                return new(RefusalCode.AddressInUse, address, owner.Id);
        return null;
    }

    private static bool HasPort(string address) =>
        address.LastIndexOf(':') is > 0 and var colon && ushort.TryParse(address.AsSpan(colon + 1), out var port)
        && port > 0;
}
