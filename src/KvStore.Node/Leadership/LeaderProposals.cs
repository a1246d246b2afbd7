using KvStore.Node.Consensus;
using KvStore.Node.Disk;
using KvStore.Node.Keyspaces;
using KvStore.Node.Membership;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Standby;

namespace KvStore.Node.Leadership;

/// <summary>
/// Makes the proposals that originate from the leader itself: the first cluster map in the meta group, the creation of
/// the ranges that the map assigns to the group, and history compaction. Applying any of them twice is harmless.
/// </summary>
internal sealed class LeaderProposals(GroupReplica replica, DriverServices services, ClusterVersionGuard versions,
    Func<uint?> foundersVersion)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    /// <summary>How long a proposal may remain without effect before it is repeated.</summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(2);

    private readonly HistoryCompaction _history = new(services.Options);
    private readonly SortedDictionary<RangeId, MonotonicTime> _creating = [];
    /// <summary>
    /// The cluster map and owned ranges at the last check that found no range to create. The check is skipped until
    /// either changes.
    /// </summary>
    private (ClusterMap? Map, OwnedRanges? Owned) _complete;
    private MonotonicTime _next;
    private MonotonicTime _mapTimeout;
    /// <summary>
    /// Until this time, the first map waits for all initial members to report their cluster versions.
    /// </summary>
    private MonotonicTime? _foundersTimeout;

    public void Run(RaftNode raft, ProposalQueue proposals, MonotonicTime now)
    {
        // Clear the cache on a former leader. It would otherwise keep the key indexes of ranges in memory after they
        // were moved or replaced by a snapshot.
        if (raft.Role != RaftRole.Leader) _complete = default;
        if (now < _next || raft.Role != RaftRole.Leader || replica.Machine is not { } machine) return;
        _next = now + Interval;
        if (replica.Group == GroupId.Meta && machine.Map is null && services.Options.Founders.Count > 0
            && now >= _mapTimeout)
            ProposeFirstMap(proposals, now);
        if (services.Map() is { } map)
        {
            if (machine.CommandToReach(map.Floors) is { } raise) Propose(proposals, raise, now);
            if (map.Role?.Fence > machine.Role.Fence)
                Propose(proposals, new GroupCommand { AdoptRole = GroupRole.Of(map.Role) }, now);
            CreateRanges(map, machine.Owned, proposals, now);
        }
        var ranges = machine.Owned.All;
        _history.DivideBudget(ranges);
        // Skip ranges that are being split, moved or merged, because the state machine would not compact them.
        var moving = machine.HandOffs.Outgoing?.HandOff.Sources ?? [];
        var disk = replica.FullNode == NodeId.None ? DiskLevel.Roomy : DiskLevel.NearlyFull;
        foreach (var owned in ranges.Where(owned => !IsAmong(moving, owned)))
            if ((_history.Next(owned, now, replica.GroupTimeAt(now), replica.GroupMemoryLevel, disk)
                ?? FreeHiddenKeys(owned) ?? StartEtcd(owned)) is { } compaction)
                Propose(proposals, new GroupCommand { CompactRange = compaction }, now);
    }

    private static bool IsAmong(IEnumerable<RangeDescriptor> ranges, OwnedRange owned)
    {
        foreach (var range in ranges)
            if (range.Id == owned.Descriptor.Id) return true;
        return false;
    }

    /// <summary>
    /// Returns a command that advances an empty etcd keyspace to revision 1, or null if none is needed. After an
    /// upgrade, any log entry has that effect, but an idle group would not write one by itself.
    /// </summary>
    private static CompactRange? StartEtcd(OwnedRange owned) =>
        owned is { Descriptor.IsEtcd: true, Store.Revision.Value: 0 } && EtcdRevisions.MaySkipRevision(owned.Held)
            ? new CompactRange { RangeId = owned.Descriptor.Id.Value, Epoch = owned.Descriptor.Epoch } : null;

    /// <summary>
    /// Returns a compaction that frees some of the keys that a split has moved away, without dropping history.
    /// </summary>
    private static CompactRange? FreeHiddenKeys(OwnedRange owned) => owned.Store.HasHiddenKeys
        ? new CompactRange { RangeId = owned.Descriptor.Id.Value, Epoch = owned.Descriptor.Epoch } : null;

    /// <summary>
    /// Proposes the first cluster map, with the newest cluster version that all initial members support. If a member is
    /// unresponsive, the version from its bootstrap handshake is used. If a restart has lost that information, the
    /// member is assumed to run the previous release.
    /// </summary>
    private void ProposeFirstMap(ProposalQueue proposals, MonotonicTime now)
    {
        var founding = services.Options.Founding;
        var version = versions.CommonTo(founding.Founders.Select(founder => founder.Id));
        _foundersTimeout ??= now + services.Options.ElectionTimeoutMax;
        if (version is null && now < _foundersTimeout) return;
        _mapTimeout = now + TimeLimit;
        var first = InitialClusterMap.Build(founding);
        first.ClusterVersion =
            Math.Min(version ?? foundersVersion() ?? ClusterVersions.Minimum, services.Options.FirstClusterVersionMax);
        first.Balancing = services.Options.BalanceNewCluster;
        first.Standby = services.Options.BootstrapAsStandby;
        Propose(proposals, new GroupCommand { InitializeCluster = first }, now);
    }

    private void CreateRanges(ClusterMap map, OwnedRanges owned, ProposalQueue proposals, MonotonicTime now)
    {
        if (_complete == (map, owned)) return;
        _complete = (map, owned);
        foreach (var range in map.Ranges)
        {
            if (range.Group != replica.Group || range.Epoch != FirstEpoch) continue;
            if (replica.Machine?.Keyspaces.Dropped.ContainsKey(range.Keyspace) == true) continue;
            // Do not create a range that exists or has just moved to another group. This node's map may briefly still
            // assign a moved range to this group.
            if (owned.Find(range.Id) is not null || map.HandOffs.Any(handOff =>
                handOff.Id <= replica.Machine?.HandOffs.LastEnded && handOff.Source.Id == range.Id))
            {
                _creating.Remove(range.Id);
                continue;
            }
            _complete = default;
            if (_creating.TryGetValue(range.Id, out var until) && now < until) continue;
            _creating[range.Id] = now + TimeLimit;
            Propose(proposals, KeyspaceProposals.CreateRange(map, range), now);
        }
    }

    /// <summary>
    /// The epoch of a range that has never been moved or split. Only a range with this epoch is created by a proposal,
    /// so each range is created once, in the group to which it was first assigned.
    /// </summary>
    private const ulong FirstEpoch = 1;

    /// <summary>
    /// Proposes a command and ignores the outcome, because a proposal that had no effect is repeated.
    /// </summary>
    private static void Propose(ProposalQueue proposals, GroupCommand command, MonotonicTime now) =>
        proposals.Add(new GroupProposal(command, now + TimeLimit, static (_, _, _) => { }));
}
