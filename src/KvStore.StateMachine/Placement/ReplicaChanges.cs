using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// What a group's replicas are to be, and what they are. The map only wishes: the group's leader carries it out in the
/// group's own Raft configuration, which is the truth, and the map gets a copy of that.
/// </summary>
internal static class ReplicaChanges
{
    /// <summary>
    /// One replica more, one less, or one in the place of another, under an id that no replica ever had. A second wish
    /// waits until all that the first one wants have come. What is left of that then is a replica that should leave and
    /// may not while another one is silent: the silent one can be replaced. A read replica can become the voter.
    /// </summary>
    public static MapChange Move(ClusterMap map, MoveReplica command)
    {
        var (id, from, to) =
            (new GroupId(command.GroupId), new ReplicaId(command.FromReplica), new NodeId(command.ToNode));
        if (map.Find(id) is not { } group) return MapChange.Refused($"there is no group {id}");
        if (IsChanging(map, group)) return MapChange.Refused($"the replicas of group {id} are changing already");
        if (from == ReplicaId.None && to == NodeId.None)
            return MapChange.Refused("neither a replica that goes nor a node that gets one is named");
        var current = Target(map, group);
        if (from != ReplicaId.None && current.All(replica => replica.Id != from)
            && !group.Replicas.Any(replica => replica.Id == from && replica.IsReadReplica))
            return MapChange.Refused($"group {id} has no replica {from}");
        List<ReplicaDescriptor> wanted = [.. current.Where(replica => replica.Id != from)];
        if (to == NodeId.None)
            return wanted.All(replica => replica.Kind == ReplicaKind.Learner)
                ? MapChange.Refused($"replica {from} is the last one of group {id}")
                : MapChange.To(With(map, group with { Wanted = wanted }));
        if (map.Find(to) is not { } node) return MapChange.Refused($"there is no node {to}");
        if (node.State != NodeState.Active && id != GroupId.Meta)
            return MapChange.Refused($"node {to} is being drained");
        if (!command.ReadReplica && wanted.Find(replica => replica.Node == to && replica.IsReadReplica) is { } reader)
        {
            wanted[wanted.IndexOf(reader)] = reader with { Kind = ReplicaKind.Voter, IsReadReplica = false };
            return MapChange.To(With(map, group with { Wanted = wanted }), reader.Id.Value);
        }
        if (group.Replicas.Concat(current).Any(replica => replica.Node == to && !map.IsLost(replica)))
            return MapChange.Refused($"node {to} has a replica of group {id} already");
        return Add(map, group, wanted, to, command.ReadReplica ? ReplicaKind.Learner : ReplicaKind.Voter);
    }

    /// <summary>
    /// Another replica on the same node. That node gives up the data of the old one when the group's leader has taken
    /// it out; not before, since only a group with a quorum can fill the new one.
    /// </summary>
    public static MapChange Reseed(ClusterMap map, ReseedReplica command)
    {
        var (id, old) = (new GroupId(command.GroupId), new ReplicaId(command.ReplicaId));
        if (map.Find(id) is not { } group) return MapChange.Refused($"there is no group {id}");
        if (group.Replicas.FirstOrDefault(replica => replica.Id == old) is not { } replica)
            return MapChange.Refused($"group {id} has no replica {old}");
        if (group.Wanted.FirstOrDefault(wanted => wanted.Node == replica.Node && wanted.Id > old) is { } coming)
            return MapChange.None(coming.Id.Value);
        List<ReplicaDescriptor> others = [.. Target(map, group).Where(each => each.Id != old)];
        // A move whose new replica is the damaged one would never end.
        if (IsChanging(map, group with { Wanted = others }))
            return MapChange.Refused($"the replicas of group {id} are changing already");
        return others.All(each => each.Kind == ReplicaKind.Learner)
            ? MapChange.Refused($"replica {old} is the last one of group {id}: there is none to copy")
            : Add(map, group, others, replica.Node, replica.IsReadReplica ? ReplicaKind.Learner : ReplicaKind.Voter);
    }

    private static MapChange Add(
        ClusterMap map, GroupDescriptor group, IReadOnlyList<ReplicaDescriptor> wanted, NodeId node, ReplicaKind kind)
    {
        // One of the meta group learns until it is picked to vote: it is there before its node is.
        var added = new ReplicaDescriptor(new ReplicaId(map.LastReplica.Value + 1), node,
            group.Id == GroupId.Meta ? ReplicaKind.Learner : kind)
        {
            Joins = true, IsReadReplica = group.Id != GroupId.Meta && kind == ReplicaKind.Learner,
        };
        return MapChange.To(With(map, group with { Wanted = [.. wanted, added] }, added.Id), added.Id.Value);
    }

    /// <summary>
    /// Nothing is wished for any more. Whoever leads the group takes out what learns there for nobody, also when a
    /// leader with an older map adds the replica once more.
    /// </summary>
    public static MapChange TakeBack(ClusterMap map, TakeMoveBack command)
    {
        var (id, replica) = (new GroupId(command.GroupId), new ReplicaId(command.ReplicaId));
        if (map.Find(id) is not { } group) return MapChange.Refused($"there is no group {id}");
        return group.Wanted.Any(wanted => wanted.Id == replica)
            ? MapChange.To(With(map, group with { Wanted = [] })) : MapChange.None();
    }

    public static MapChange PickVoters(ClusterMap map, PickVoters command)
    {
        var id = new GroupId(command.GroupId);
        if (map.Find(id) is not { } group) return MapChange.Refused($"there is no group {id}");
        if (group.Wanted.Count > 0) return MapChange.Refused($"the replicas of group {id} are changing already");
        var voters = command.Voters.Select(voter => new ReplicaId(voter)).ToHashSet();
        if (voters.Count == 0) return MapChange.Refused($"group {id} would have no voter");
        foreach (var voter in voters)
            if (group.Replicas.All(replica => replica.Id != voter))
                return MapChange.Refused($"group {id} has no replica {voter}");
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
    /// The members as of a committed configuration of the group. An older one than the map has changes nothing.
    /// </summary>
    public static MapChange Copy(ClusterMap map, CopyReplicas command)
    {
        var id = new GroupId(command.GroupId);
        if (map.Find(id) is not { } group) return MapChange.Refused($"there is no group {id}");
        if (command.ConfigurationIndex <= group.ConfigurationIndex
            && !IsRecovered(map, group, command.Voters.Concat(command.Learners).Select(each => new ReplicaId(each))))
            return MapChange.None();
        if (command.Voters.Count == 0) return MapChange.Refused($"group {id} has no voter");
        var replicas = Members(group, command.Voters, command.VoterNodes, ReplicaKind.Voter)
            .Concat(Members(group, command.Learners, command.LearnerNodes, ReplicaKind.Learner)).ToList();
        if (replicas.Find(replica => replica.Node == NodeId.None) is { } lost)
            return MapChange.Refused($"replica {lost.Id} of group {id} is on no node that the map knows");
        var isFulfilled = group.Wanted.Count == replicas.Count
            && group.Wanted.All(wanted => replicas.Exists(each => each.Id == wanted.Id && each.Kind == wanted.Kind));
        // A leader with an older map has taken out what this wish would keep: its id does not come back.
        var isVoid = group.Wanted.Any(wanted => group.Replicas.Any(replica => replica.Id == wanted.Id)
            && !replicas.Exists(replica => replica.Id == wanted.Id));
        return MapChange.To(
            With(map, group with { Replicas = replicas, ConfigurationIndex = command.ConfigurationIndex,
            Wanted = isFulfilled || isVoid ? [] : group.Wanted }));
    }

    /// <summary>
    /// Whether these members result from a recovery that the map does not show yet: the map's voters have no quorum
    /// without the lost replicas, and the members are all among the survivors. The survivors' log can end before the
    /// entry that the map's copy came from, so the indexes of the two configurations cannot be compared.
    /// </summary>
    public static bool IsRecovered(ClusterMap map, GroupDescriptor group, IEnumerable<ReplicaId> members)
    {
        if (map.ClusterVersion < ClusterVersions.Reconciling || map.Recoveries.Count == 0) return false;
        var voters = group.Replicas.Where(replica => replica.Kind == ReplicaKind.Voter).ToList();
        return voters.Count(voter => !map.IsLost(voter)) <= voters.Count / 2
            && members.All(member => group.Replicas.Any(replica => replica.Id == member && !map.IsLost(replica)));
    }

    /// <summary>
    /// One whose wish was taken back after a leader had carried it out is not in the map: the leader says where it is.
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
    /// The members that a change starts from: the wanted ones, or else the current ones. The learners of a cancelled
    /// move and lost read replicas are left out.
    /// </summary>
    private static List<ReplicaDescriptor> Target(ClusterMap map, GroupDescriptor group) =>
    [
        .. (group.Wanted.Count > 0 ? group.Wanted : group.Replicas).Where(replica => replica.IsReadReplica
            ? !map.IsLost(replica) : replica.Kind == ReplicaKind.Voter || group.Id == GroupId.Meta),
    ];

    private static bool IsChanging(ClusterMap map, GroupDescriptor group) =>
        group.Wanted.Any(wanted => !HasCome(group, wanted) && !map.IsLost(wanted));

    /// <summary>It is there, as a voter if it is to vote. One that is to learn may still vote.</summary>
    public static bool HasCome(GroupDescriptor group, ReplicaDescriptor wanted) =>
        group.Replicas.Any(replica => replica.Id == wanted.Id
            && (replica.Kind == ReplicaKind.Voter || wanted.Kind == ReplicaKind.Learner));

    private static ClusterMap With(ClusterMap map, GroupDescriptor group, ReplicaId? last = null) =>
        map.Next(groups: [.. map.Groups.Where(other => other.Id != group.Id), group], lastReplica: last);
}
