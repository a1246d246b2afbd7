using KvStore.Raft;
using KvStore.Simulation.Faults;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// Checks progress during faults. Once the same groups have had a reachable quorum for the length of a bound, no call
/// that <see cref="CallKind">needs</see> only those groups may fail, or may have been waiting for that long.
/// </summary>
internal sealed class ProgressCheck(StackWorld world, Site site)
{
    public const string Name = "progress";

    /// <summary>The bound of every call, of a new client's connection, and of a lease's overdue expiry.</summary>
    public static readonly TimeSpan CallBound = TimeSpan.FromSeconds(8);

    /// <summary>The bound of a watch event. A watch leaves a frozen node after missing three bookmarks.</summary>
    public static readonly TimeSpan WatchBound = TimeSpan.FromSeconds(20);

    /// <summary>The bounds allow for one frozen or wiped node. Each further one can cost another attempt.</summary>
    private static readonly TimeSpan UselessNodeDelay = TimeSpan.FromSeconds(3);

    /// <summary>
    /// A closed range waits until every voter of its target group has stored it, for at most 2 s per step. A slow disk
    /// can delay both the last round of the copy and the seal.
    /// </summary>
    private static readonly TimeSpan SlowTargetDelay = TimeSpan.FromSeconds(4);

    private readonly Dictionary<GroupId, TimeSpan> _leaderlessAt = [];

    /// <summary>The last time at which each number of frozen or wiped nodes was seen.</summary>
    private readonly Dictionary<int, TimeSpan> _uselessNodesAt = [];
    private HashSet<GroupId> _down = [];
    private List<VirtualNode> _reachable = [];
    private TimeSpan? _since, _slowTargetAt;

    /// <summary>A wrong MTU takes effect with its first large frame, so the bounds start again then.</summary>
    private TimeSpan? _firstDropAt;
    private int _droppingLinks;

    /// <summary>Whether faults change too quickly for any bound to apply.</summary>
    public bool IsSuspended { get; set; }

    /// <summary>Whether the cluster is being closed, so that it owes its clients nothing any more.</summary>
    public bool IsOver { get; set; }

    /// <summary>A group whose voters are running, but cannot exchange messages.</summary>
    public GroupId? Silenced { get; set; }

    /// <summary>Whether bounds apply although some group has no quorum.</summary>
    public bool IsPartlyDown => _since is not null && _down.Count > 0 && !IsOver;

    /// <summary>Starts all bounds again, because a fault has begun or ended.</summary>
    public void Restart() => _since = null;

    public void Update()
    {
        var down = IsSuspended ? null : FindGroupsWithoutQuorum();
        _since = down is null ? null : _since is not null && down.SetEquals(_down) ? _since : world.Now;
        _down = down ?? [];
        _uselessNodesAt[site.Cluster.Up.Count(node => node.IsFrozen || node.Node.Map is null)] = world.Now;
        if (site.Core.NewestMap() is { } map && map.HandOffs.Any(handOff => HasSlowTarget(handOff, map)))
            _slowTargetAt = world.Now;

        var droppingLinks = CountDroppingLinks();
        if (droppingLinks > _droppingLinks) _firstDropAt = world.Now;
        _droppingLinks = droppingLinks;

        for (var group = 1UL; group <= (ulong)site.Core.Shape.DataGroups; group++)
            if (site.Cluster.LeaderOf(new(group)) is null) _leaderlessAt[new(group)] = world.Now;
    }

    /// <summary>Whether the data group has been without a leader during the last second.</summary>
    public bool WasJustLeaderless(GroupId group) =>
        _leaderlessAt.TryGetValue(group, out var at) && world.Now - at < TimeSpan.FromSeconds(1);

    public bool LacksQuorum(GroupId group) => _down.Contains(group);

    public bool IsReachable(VirtualNode node) => node.MayRun && _reachable.Contains(node);

    /// <summary>Whether no group has lost or regained its quorum for this long.</summary>
    public bool IsSteadyFor(TimeSpan time) => world.Now - _since > time;

    /// <summary>Whether the groups that a call needs have a quorum.</summary>
    /// <param name="needs">Null if the call may need every group.</param>
    public bool IsOwed(CallNeeds? needs) => _down.Count == 0 || needs?.IsBlockedBy(_down, site) == false;

    /// <param name="began">Null if the call has failed.</param>
    /// <param name="needs">Null if the call may need every group.</param>
    public void Check(string what, TimeSpan? began, TimeSpan bound, CallNeeds? needs = null)
    {
        var earliest = world.Now - bound;
        var uselessNodes = _uselessNodesAt.Where(seen => seen.Value >= earliest).Max(seen => (int?)seen.Key) ?? 0;
        bound += UselessNodeDelay * Math.Max(0, uselessNodes - 1);
        if (_slowTargetAt >= earliest) bound += SlowTargetDelay;
        if (IsOver || !IsSteadyFor(bound) || world.Now - began <= bound || !IsOwed(needs)) return;
        if (world.Now - _firstDropAt <= bound) return;

        var groups = _down.Count == 0 ? "all groups" : $"all groups except {string.Join(", ", _down.Order())}";
        world.Findings.Report(Name, $"{what}, although {groups} have had a quorum for "
            + $"{(world.Now - _since)!.Value.TotalSeconds:F1} s; the bound is {bound.TotalSeconds} s");
    }

    private int CountDroppingLinks() => site.Cluster.Nodes.Sum(from =>
        site.Cluster.Nodes.Count(to => WrongMtu.HasDropped(site.Cluster.Network, from.Id, to.Id)));

    private bool HasSlowTarget(HandOff handOff, ClusterMap map) => !handOff.IsMerge && site.Cluster.Up.Any(node =>
        node.Workers.SyncDelay > TimeSpan.Zero
        && map.Find(handOff.TargetGroup)?.Replicas.Any(replica => replica.Node == node.Id) == true);

    /// <summary>
    /// A joining node counts once it has the cluster map, without which it neither votes nor relays. During a move,
    /// both the old and the new voters need a quorum, because the map learns of Raft's change only afterwards.
    /// </summary>
    /// <returns>Null if there is no cluster map yet.</returns>
    private HashSet<GroupId>? FindGroupsWithoutQuorum()
    {
        if (site.Core.NewestMap() is not { } map) return null;

        var members = site.Cluster.Nodes.Where(node => !IsRemoved(node)).ToList();
        var running = members.FindAll(node =>
            node.MayRun && !node.Node.Membership.AwaitsAdmission && node.Node.Map is not null);
        var isUncut = running.TrueForAll(node => running.TrueForAll(other => CanReplicate(node, other)));
        var reachable = _reachable = isUncut ? running : running.FindAll(IsInMajority);

        return [.. map.Groups.Where(IsDown).Select(group => group.Id)];

        // A removed node runs until its operator switches it off, but no member uses it as a relay.
        bool IsRemoved(VirtualNode node) => node == site.Core.Machines.Leaving && map.Find(node.Id) is null;

        bool IsInMajority(VirtualNode node) => 2 * running.Count(other => CanReplicate(node, other)) > members.Count;

        // Only a third node can route around a link that drops large frames.
        bool CanReplicate(VirtualNode one, VirtualNode other) => site.AreConnected(one, other)
            && (running.Count > 2 || !WrongMtu.Affects(site.Cluster.Network, one.Id, other.Id));

        bool IsDown(GroupDescriptor group) =>
            group.Id == Silenced || !HasQuorum(group.Replicas) || (group.Wanted.Count > 0 && !HasQuorum(group.Wanted));

        // If another voter is missing too, every commit must wait for a slow disk, and no node can help that.
        bool HasQuorum(IEnumerable<ReplicaDescriptor> replicas)
        {
            var voters = replicas.Where(replica => replica.Kind == ReplicaKind.Voter).Select(HostOf).ToList();
            return voters.TrueForAll(node => node is not null)
                || 2 * voters.Count(node => node?.Workers.SyncDelay == TimeSpan.Zero) > voters.Count;
        }

        VirtualNode? HostOf(ReplicaDescriptor voter) => voter.Id.Value > map.Find(voter.Node)?.LostReplica.Value
            ? reachable.Find(node => node.Id == voter.Node) : null;
    }
}
