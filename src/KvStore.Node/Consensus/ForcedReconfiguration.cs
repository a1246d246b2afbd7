using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Consensus;

/// <summary>A request that a replica continue without the voters of permanently lost nodes.</summary>
/// <remarks>
/// A survivor may have missed membership changes, so it reads the current map before it takes over a data group. If the
/// map is newer than its log, the map decides who is a voter. The map accepts the resulting configuration even with a
/// lower log index, provided that its own voters have no quorum and the report names only survivors. The meta group has
/// no newer map to read, so its survivor must be a voter in its own log. Every change of the map is checkpointed,
/// because a node that starts without a quorum does not learn of commits.
/// </remarks>
internal sealed class ForcedReconfiguration(GroupId group, QuorumRecovery recovery, ClusterMap? currentMap)
{
    /// <summary>
    /// The number of lease ids to skip, because the lost nodes may have issued them. It covers 10,000 leases per second
    /// for five days.
    /// </summary>
    private const ulong LeaseGap = 1UL << 32;
    private const ulong FirstEpoch = 1;

    private readonly TaskCompletionSource<string?> _refusal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// The reason why the request was refused, or null if the replica has started an election among the surviving
    /// voters.
    /// </summary>
    public Task<string?> Refusal => _refusal.Task;

    /// <summary>
    /// If the group has lost all its voters, the replica that becomes its only member. Otherwise null.
    /// </summary>
    public ReplicaId? OnlyMember { get; init; }

    private ulong Microseconds => recovery.Microseconds;

    /// <summary>
    /// Returns the command that records the lost nodes in the cluster map. The meta group must apply it, even if the
    /// meta group itself has kept its quorum.
    /// </summary>
    public static GroupCommand MarkOf(QuorumRecovery recovery) =>
        new() { ChangeClusterMap = new() { GiveUpNodes = ClusterMapCodec.ToRecord(recovery) } };

    public void Refuse(string reason) => _refusal.SetResult(reason);

    public void Run(RaftNode raft, Func<ReplicaId, NodeId> nodeOf, ClusterMap? map, ulong groupTime, MonotonicTime now)
    {
        map = currentMap ?? map;
        if (OnlyMember is { } only)
        {
            // Use the configuration to tell whether the replica has state. The log is not a reliable sign, because an
            // empty replica may have entries from an interrupted recovery attempt.
            var hasState = raft.Configuration.Members().Any();
            var first = RecreateRanges(map!, hasState).Select(EntryOf).Prepend(FirstEntry(map, groupTime, hasState));
            _refusal.SetResult(raft.TakeOver(new Configuration([only]), first, now) ? null : "the group has a leader");
            return;

            byte[] EntryOf(GroupCommand command)
            {
                var entry = new EntryPayloadWriter();
                entry.Begin(groupTime);
                entry.Add(command);
                return entry.Finish();
            }
        }
        var current = raft.Configuration;
        // Use the members from the cluster map if they are newer. A replica that has missed a membership change still
        // lists members that have since been removed.
        var newer = map?.Find(group) is { } copy
            && copy.ConfigurationIndex > raft.ConfigurationIndexAt(raft.LastIndex).Value ? copy.Replicas : null;
        if (newer is not null ? KeepsQuorum(newer)
            : HasQuorum(current.Voters) && (!current.IsJoint || HasQuorum(current.Outgoing)))
        {
            Refuse("the group still has a quorum of voters");
            return;
        }
        var survivors = current.Members().Where(Survives).ToList();
        var voters = survivors.FindAll(member => current.IsVoter(member) || WasPromoted(member));
        var isTaken = voters.Count > 0 && raft.TakeOver(
            new Configuration(voters, learners: [.. survivors.Except(voters)]),
            [FirstEntry(map, groupTime, hasState: true)], now);
        _refusal.SetResult(isTaken ? null : "the group has a leader, or this replica is not a voter");

        bool Survives(ReplicaId member) => newer is null ? !recovery.LostNodes.Contains(nodeOf(member))
            : newer.Any(replica => replica.Id == member && !recovery.LostNodes.Contains(replica.Node));
        bool WasPromoted(ReplicaId member) =>
            newer is not null && newer.Any(replica => replica.Id == member && replica.Kind == ReplicaKind.Voter);
        bool HasQuorum(IReadOnlyList<ReplicaId> all) => all.Count(Survives) > all.Count / 2;
        bool KeepsQuorum(IReadOnlyList<ReplicaDescriptor> replicas) =>
            HasQuorum([.. replicas.Where(replica => replica.Kind == ReplicaKind.Voter).Select(replica => replica.Id)]);
    }

    /// <summary>
    /// Builds the first log entry after the recovery. The entry advances the counters, so that no revision, fencing
    /// token, lease id or session id from a lost entry is issued again. Otherwise a watch would silently miss events,
    /// and two holders of a lock could have the same token.
    /// </summary>
    private byte[] FirstEntry(ClusterMap? map, ulong groupTime, bool hasState)
    {
        var entry = new EntryPayloadWriter();
        entry.Begin(groupTime);
        var above = new StartAbove { Number = Microseconds, LeaseGap = LeaseGap };
        above.Etcd = EtcdFloors.ForRecovery(map, recovery);
        if (OnlyMember is not null) above.LeaseNumber = LeaseNumberBound(map!);
        entry.Add(new GroupCommand { StartAbove = above });
        // On an empty replica, mark the group's past range splits, moves and merges as ended. Replaying them would
        // briefly make the replica serve their ranges. Also end a running move out of this group, because there is no
        // data left to send.
        if (!hasState && map!.EndedHandOffs.Where(each => each.SourceGroup == group || each.TargetGroup == group)
            .Concat(map.HandOffs.Where(each => each.SourceGroup == group))
            .MaxBy(each => each.Id) is { } last)
            entry.Add(HandOffSteps.Finish(last with { Phase = HandOffPhase.Aborted }));
        if (map is not null)
        {
            var others = map.Groups.Where(other => other.Id != group).Select(other => other.Id.Value);
            var begin = new BeginReconciliation { RecoveryId = Microseconds, OtherGroups = { others } };
            entry.Add(new GroupCommand { Reconcile = new() { Begin = begin } });
        }
        if (group != GroupId.Meta && map.Supports(ClusterFeature.EnforcedRebuilds))
        {
            // Unique indexes must refuse new values from the first write on, which can precede the map's change.
            var marked = ClusterMapChanges.Apply(map, MarkOf(recovery).ChangeClusterMap).Map ?? map;
            foreach (var copy in IndexTable.CopyAll(marked)) entry.Add(copy);
        }
        if (group != GroupId.Meta) return entry.Finish();
        var raise = new ChangeClusterMap { RaiseClusterVersion = ClusterVersions.Minimum };
        entry.Add(new GroupCommand { ChangeClusterMap = raise });
        entry.Add(MarkOf(recovery));
        return entry.Finish();
    }

    /// <summary>
    /// Returns the commands that recreate the ranges which the map assigns to a restarted group. The ranges start
    /// empty, at a revision above all their lost revisions. Each command needs its own log entry, and changes nothing
    /// if the replica already has the range.
    /// </summary>
    /// <param name="map">The current cluster map.</param>
    /// <param name="hasState">Whether the replica was a learner of the lost group. If so, only ranges that have never
    /// moved are recreated, because the replica gets the others by replaying their moves.</param>
    private IEnumerable<GroupCommand> RecreateRanges(ClusterMap map, bool hasState)
    {
        // Do not recreate a range that is being moved into this group. The source group may still have the range, and
        // then copies it again.
        var arriving = map.HandOffOf(group) is { } running && running.SourceGroup != group ? running.Moved.Id : default;
        foreach (var range in map.Ranges.Where(range => range.Group == group && range.Id != arriving))
        {
            var floor = EtcdFloors.ForLostRange(map, range, recovery) ?? Microseconds;
            // If the lost replicas had confirmed the drop of this keyspace, apply the drop here, because the meta group
            // will not request it again.
            if (map.Find(range.Keyspace)!.Drop?.DoneGroups.Contains(group.Value) == true)
                yield return new() { DropRanges = new() { KeyspaceId = range.Keyspace.Value } };
            else if (!hasState || range.Epoch == FirstEpoch)
                yield return new()
                {
                    CreateRange = new() { Range = range.ToRecord(), Origin = new() { RevisionFloor = floor } },
                };
        }
    }

    /// <summary>
    /// Returns an upper bound for the lost replicas' lease id counter. A restore may have raised that counter, and each
    /// recovery may have advanced it by <c>LeaseGap</c>.
    /// </summary>
    private static ulong LeaseNumberBound(ClusterMap map) =>
        map.Floors.LeaseNumber + ((ulong)map.Recoveries.Count + 1) * LeaseGap is var bound
        && LeaseId.HasRoomFor(bound + LeaseGap) ? bound : map.Floors.LeaseNumber;
}
