using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Records the target replicas and the actual replicas of groups in the cluster map. The map only requests a change.
/// The group's leader carries it out in the group's Raft configuration, which is authoritative, and then copies that
/// configuration to the map.
/// </summary>
internal static class ReplicaChanges
{
    /// <summary>
    /// Requests that a replica is added, removed or replaced. A new replica gets an id that was never used. If the
    /// target node already has a read replica, that replica is promoted to a voter instead.
    /// </summary>
    /// <remarks>
    /// A second move is accepted as soon as all new replicas of the first move have joined, even if the first has not
    /// finished. An unresponsive replica may be preventing the first move from removing its old replica, and the second
    /// move can then replace the unresponsive one.
    /// </remarks>
    public static MapChange Move(ClusterMap map, MoveReplica command)
    {
        var (id, from, to) =
            (new GroupId(command.GroupId), new ReplicaId(command.FromReplica), new NodeId(command.ToNode));
        if (map.Find(id) is not { } group) return MapChange.Refused(new(RefusalCode.NoSuchGroup, id));
        if (IsChanging(map, group)) return MapChange.Refused(new(RefusalCode.ReplicasChanging, id));
        if (from == ReplicaId.None && to == NodeId.None)
            return MapChange.Refused(new(RefusalCode.EmptyReplicaMove));
        var current = Target(map, group);
        if (from != ReplicaId.None && current.All(replica => replica.Id != from)
            && !group.Replicas.Any(replica => replica.Id == from && replica.IsReadReplica))
            return MapChange.Refused(new(RefusalCode.NoSuchReplica, id, from));
        List<ReplicaDescriptor> wanted = [.. current.Where(replica => replica.Id != from)];
        if (to == NodeId.None)
            return wanted.All(replica => replica.Kind == ReplicaKind.Learner)
                ? MapChange.Refused(new(RefusalCode.LastReplica, from, id))
                : MapChange.To(With(map, group with { Wanted = wanted }));
        if (map.Find(to) is not { } node) return MapChange.Refused(new(RefusalCode.NoSuchNode, to));
        if (node.State != NodeState.Active && id != GroupId.Meta)
            return MapChange.Refused(new(RefusalCode.NodeIsDraining, to));
        if (!command.ReadReplica && wanted.Find(replica => replica.Node == to && replica.IsReadReplica) is { } reader)
        {
            wanted[wanted.IndexOf(reader)] = reader with { Kind = ReplicaKind.Voter, IsReadReplica = false };
            return MapChange.To(With(map, group with { Wanted = wanted }), reader.Id.Value);
        }
        if (group.Replicas.Concat(current).Any(replica => replica.Node == to && !map.IsLost(replica)))
            return MapChange.Refused(new(RefusalCode.NodeHasReplicaOfGroup, to, id));
        return Add(map, group, wanted, to, command.ReadReplica ? ReplicaKind.Learner : ReplicaKind.Voter);
    }

    /// <summary>
    /// Replaces a replica with a new, empty replica on the same node. The node deletes the old data only after the
    /// group's leader has removed the old replica. That removal proves that the group has a quorum, which it needs to
    /// fill the new replica.
    /// </summary>
    public static MapChange Reseed(ClusterMap map, ReseedReplica command)
    {
        var (id, old) = (new GroupId(command.GroupId), new ReplicaId(command.ReplicaId));
        if (map.Find(id) is not { } group) return MapChange.Refused(new(RefusalCode.NoSuchGroup, id));
        if (group.Replicas.FirstOrDefault(replica => replica.Id == old) is not { } replica)
            return MapChange.Refused(new(RefusalCode.NoSuchReplica, id, old));
        if (group.Wanted.FirstOrDefault(wanted => wanted.Node == replica.Node && wanted.Id > old) is { } coming)
            return MapChange.None(coming.Id.Value);
        List<ReplicaDescriptor> others = [.. Target(map, group).Where(each => each.Id != old)];
        // Ignore the corrupt replica in this check, because a pending move that adds it would never finish.
        if (IsChanging(map, group with { Wanted = others }))
            return MapChange.Refused(new(RefusalCode.ReplicasChanging, id));
        return others.All(each => each.Kind == ReplicaKind.Learner)
            ? MapChange.Refused(new(RefusalCode.NoReplicaToCopy, old, id))
            : Add(map, group, others, replica.Node, replica.IsReadReplica ? ReplicaKind.Learner : ReplicaKind.Voter);
    }

    private static MapChange Add(
        ClusterMap map, GroupDescriptor group, IReadOnlyList<ReplicaDescriptor> wanted, NodeId node, ReplicaKind kind)
    {
        // A new replica of the meta group is a learner until it is chosen as a voter, because it is added before its
        // node is running.
        var added = new ReplicaDescriptor(new ReplicaId(map.LastReplica.Value + 1), node,
            group.Id == GroupId.Meta ? ReplicaKind.Learner : kind)
        {
            Joins = true, IsReadReplica = group.Id != GroupId.Meta && kind == ReplicaKind.Learner,
        };
        return MapChange.To(With(map, group with { Wanted = [.. wanted, added] }, added.Id), added.Id.Value);
    }

    /// <summary>
    /// Cancels a pending replica move. The group's leader then removes any learner that the move left behind. This also
    /// covers a learner that a leader with an outdated cluster map adds after the cancellation.
    /// </summary>
    public static MapChange TakeBack(ClusterMap map, TakeMoveBack command)
    {
        var (id, replica) = (new GroupId(command.GroupId), new ReplicaId(command.ReplicaId));
        if (map.Find(id) is not { } group) return MapChange.Refused(new(RefusalCode.NoSuchGroup, id));
        return group.Wanted.Any(wanted => wanted.Id == replica)
            ? MapChange.To(With(map, group with { Wanted = [] })) : MapChange.None();
    }

    public static MapChange PickVoters(ClusterMap map, PickVoters command)
    {
        var id = new GroupId(command.GroupId);
        if (map.Find(id) is not { } group) return MapChange.Refused(new(RefusalCode.NoSuchGroup, id));
        if (group.Wanted.Count > 0) return MapChange.Refused(new(RefusalCode.ReplicasChanging, id));
        var voters = command.Voters.Select(voter => new ReplicaId(voter)).ToHashSet();
        if (voters.Count == 0) return MapChange.Refused(new(RefusalCode.NoVoterChosen, id));
        foreach (var voter in voters)
            if (group.Replicas.All(replica => replica.Id != voter))
                return MapChange.Refused(new(RefusalCode.NoSuchReplica, id, voter));
        List<ReplicaDescriptor> wanted =
        [
            .. group.Replicas.Select(replica => replica with
            {
                Kind = voters.Contains(replica.Id) ? ReplicaKind.Voter : ReplicaKind.Learner,
            }),
        ];
        return wanted.SequenceEqual(group.Replicas) ? MapChange.None()
            : MapChange.To(With(map, group with { Wanted = wanted }));
    }

    /// <summary>
    /// Copies the members of a group's committed Raft configuration into the map. A configuration that is older than
    /// the map's copy is ignored.
    /// </summary>
    public static MapChange Copy(ClusterMap map, CopyReplicas command)
    {
        var id = new GroupId(command.GroupId);
        if (map.Find(id) is not { } group) return MapChange.Refused(new(RefusalCode.NoSuchGroup, id));
        if (command.ConfigurationIndex <= group.ConfigurationIndex
            && !IsRecovered(map, group, command.Voters.Concat(command.Learners).Select(each => new ReplicaId(each))))
            return MapChange.None();
        if (command.Voters.Count == 0) return MapChange.Refused(new(RefusalCode.GroupWithoutVoter, id));
        var replicas = Members(group, command.Voters, command.VoterNodes, ReplicaKind.Voter)
            .Concat(Members(group, command.Learners, command.LearnerNodes, ReplicaKind.Learner)).ToList();
        if (replicas.Find(replica => replica.Node == NodeId.None) is { } lost)
            return MapChange.Refused(new(RefusalCode.ReplicaWithoutNode, lost.Id, id));
        var isFulfilled = group.Wanted.Count == replicas.Count
            && group.Wanted.All(wanted => replicas.Exists(each => each.Id == wanted.Id && each.Kind == wanted.Kind));
        // The pending move is void if a leader with an older map has removed a replica that the move would keep,
        // because a removed replica id never returns.
        var isVoid = group.Wanted.Any(wanted => group.Replicas.Any(replica => replica.Id == wanted.Id)
            && !replicas.Exists(replica => replica.Id == wanted.Id));
        return MapChange.To(
            With(map, group with { Replicas = replicas, ConfigurationIndex = command.ConfigurationIndex,
            Wanted = isFulfilled || isVoid ? [] : group.Wanted }));
    }

    /// <summary>
    /// Whether the given members are the result of a recovery from quorum loss that the cluster map does not show yet.
    /// This is the case if the voters in the map have lost their quorum, and every given member is a surviving replica.
    /// The log indexes of the two configurations cannot show which is newer, because the survivors may have lost the
    /// entry from which the map's configuration was copied.
    /// </summary>
    public static bool IsRecovered(ClusterMap map, GroupDescriptor group, IEnumerable<ReplicaId> members)
    {
        if (!map.Supports(ClusterFeature.Reconciling) || map.Recoveries.Count == 0) return false;
        var voters = group.Replicas.Where(replica => replica.Kind == ReplicaKind.Voter).ToList();
        return voters.Count(voter => !map.IsLost(voter)) <= voters.Count / 2
            && members.All(member => group.Replicas.Any(replica => replica.Id == member && !map.IsLost(replica)));
    }

    /// <summary>
    /// Returns the descriptors of the given Raft members. A member can be missing from the cluster map if its move was
    /// cancelled after the group's leader had already added it. Its descriptor is then built from the node id that the
    /// leader reported.
    /// </summary>
    private static IEnumerable<ReplicaDescriptor> Members(
        GroupDescriptor group, IReadOnlyList<ulong> members, IReadOnlyList<ulong> nodes, ReplicaKind kind) =>
        members.Select((member, i) =>
            (group.Replicas.Concat(group.Wanted).FirstOrDefault(known => known.Id.Value == member)
                ?? new ReplicaDescriptor(new ReplicaId(member), new NodeId(i < nodes.Count ? nodes[i] : 0), kind)
                {
                    Joins = true,
                }) with { Kind = kind })
            .Select(member => kind == ReplicaKind.Voter ? member with { IsReadReplica = false } : member);

    /// <summary>
    /// Returns the replicas on which the next membership change is based: the target replicas of a pending move, or
    /// else the current replicas. Lost read replicas, and learners left over from a cancelled move, are excluded.
    /// </summary>
    private static List<ReplicaDescriptor> Target(ClusterMap map, GroupDescriptor group) =>
    [
        .. (group.Wanted.Count > 0 ? group.Wanted : group.Replicas).Where(replica => replica.IsReadReplica
            ? !map.IsLost(replica) : replica.Kind == ReplicaKind.Voter || group.Id == GroupId.Meta),
    ];

    private static bool IsChanging(ClusterMap map, GroupDescriptor group) =>
        group.Wanted.Any(wanted => !HasJoined(group, wanted) && !map.IsLost(wanted));

    /// <summary>
    /// Whether a target replica has joined the group, and is a voter if it should be. A replica that should be a
    /// learner also counts if it is still a voter.
    /// </summary>
    public static bool HasJoined(GroupDescriptor group, ReplicaDescriptor wanted) =>
        group.Replicas.Any(replica => replica.Id == wanted.Id
            && (replica.Kind == ReplicaKind.Voter || wanted.Kind == ReplicaKind.Learner));

    private static ClusterMap With(ClusterMap map, GroupDescriptor group, ReplicaId? last = null) =>
        map.Next(groups: [.. map.Groups.Where(other => other.Id != group.Id), group], lastReplica: last);
}
