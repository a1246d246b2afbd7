using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Repair;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using StepKind = KvStore.Raft.ConfigurationChange.StepKind;

namespace KvStore.Node.Membership;

/// <summary>
/// Moves a group's Raft configuration towards the target in the cluster map, one change at a time, and reports the
/// members to the map (docs/internals/membership.md). It has no essential state of its own: any leader derives the next
/// step from the configuration and the map.
/// </summary>
/// <remarks>
/// After a move is cancelled, a leader with an older map may add the replica again, or even finish the move. That is
/// safe. Replica ids only increase, and the map stores the greatest. A member up to that id which no pending move names
/// cannot come from a newer leader. Such a learner is removed, and such a voter stays and is reported. A member whose
/// node neither the map nor the leader knows is removed, unless it sends a message within an election timeout. If the
/// old move has removed a replica that a later move would keep, the report cancels the later move. A removed replica
/// never returns.
/// </remarks>
internal sealed class MembershipTasks(GroupReplica replica, DriverServices services, FollowerProgress followers,
    GroupCalls calls, SourceVerifier sources)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    /// <summary>Limits how often leadership moves back and forth between two corrupt replicas.</summary>
    private static readonly TimeSpan ResignationInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ReportTime = TimeSpan.FromSeconds(5);

    private readonly LeaderBalance _balance = new(replica, services, followers);
    private readonly LeaderEviction _eviction = new(replica, services, followers);
    private readonly LeaderPreference _preference = new(services, followers);
    private readonly CatchUpTracker _marks = new(services.Options.ElectionTimeoutMin);
    private readonly FollowerReports _reports = new(replica, services, followers);
    private MonotonicTime _next;
    private Task<SourceVerification>? _verification;
    /// <summary>The replica that this leader is ready to remove for its replacement, and since when.</summary>
    private (ReplicaId Old, MonotonicTime Since)? _replaceable;
    private MonotonicTime _nextResignation;
    /// <summary>
    /// Whether a report to the meta group is in flight. The worker that receives the response clears it.
    /// </summary>
    private volatile bool _isReporting;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        _balance.Run(raft, now);
        if (now < _next || raft.Role != RaftRole.Leader) return;
        _next = now + Interval;
        _marks.Note(raft.LastIndex, now);
        _reports.Run(raft, now);
        if (replica.Corruption is not null && TryResign(raft, now)) return;
        if (_eviction.TryRun(raft, _marks, now)) return;
        if (services.Map() is not { } map || map.Find(replica.Group) is not { } group) return;
        var (committed, index) = (raft.ConfigurationAt(raft.Commit), raft.ConfigurationIndexAt(raft.Commit).Value);
        // Make one change at a time, because an uncommitted configuration may still be truncated.
        if (!ReferenceEquals(committed, raft.Configuration) || committed.IsJoint) return;
        if (index > group.ConfigurationIndex || ReplicaChanges.IsRecovered(map, group, committed.Members()))
            Report(committed, index, now);
        // Change the membership only if this leader and its map are both up to date. The leader is behind if the map
        // knows a later committed configuration. The map may be behind if a member has a higher id than any replica in
        // the map.
        if (raft.Commit.Value >= group.ConfigurationIndex
            && committed.Members().All(member => member <= map.LastReplica))
            Advance(raft, committed, group, now);
    }

    /// <summary>
    /// Hands a data group to a node that can serve it, if the <see cref="MinimumVersionRaise"/> is slow to arrive here.
    /// </summary>
    public void ResignBeforeRaise(RaftNode raft, MonotonicTime now)
    {
        var leadsData = raft.Role == RaftRole.Leader && replica.Group != GroupId.Meta;
        if (leadsData && followers.LeadsFor(now) > services.Options.ElectionTimeoutMax) TryResign(raft, now);
    }

    /// <summary>
    /// Transfers leadership, so that another replica serves what this one cannot, such as a corrupt record. It keeps
    /// the leadership if all responsive voters decline it, as they do if they have the same problem.
    /// </summary>
    private bool TryResign(RaftNode raft, MonotonicTime now)
    {
        if (now < _nextResignation) return false;
        var successor = raft.Configuration.Voters
            .Where(voter => voter != replica.Id && IsLive(voter, now) && !followers.DeclinesLeadership(voter))
            .OrderByDescending(followers.Suitability).FirstOrDefault();
        if (successor == ReplicaId.None || !raft.TransferLeadership(successor, now)) return false;
        _nextResignation = now + ResignationInterval;
        return true;
    }

    /// <summary>
    /// Reports the committed members to the cluster map. It does so even if they are unchanged, so that a temporary
    /// learner finds out about its removal.
    /// </summary>
    private void Report(Configuration committed, ulong index, MonotonicTime now)
    {
        if (_isReporting) return;
        _isReporting = true;
        var copy = new CopyReplicas
        {
            GroupId = replica.Group.Value, ConfigurationIndex = index,
            Voters = { committed.Voters.Select(voter => voter.Value) },
            Learners = { committed.Learners.Select(learner => learner.Value) },
            VoterNodes = { committed.Voters.Select(NodeOf) }, LearnerNodes = { committed.Learners.Select(NodeOf) },
        };
        calls.Call(
            GroupId.Meta, new GroupCommand { ChangeClusterMap = new ChangeClusterMap { CopyReplicas = copy } },
            now + ReportTime, CallRetry.UntilAnswered, (_, _, _) => _isReporting = false);
    }

    private ulong NodeOf(ReplicaId member) =>
        (member == replica.Id ? services.Options.Id : services.Addresses.NodeOf(replica.Group, member)).Value;

    private void Advance(RaftNode raft, Configuration current, GroupDescriptor group, MonotonicTime now)
    {
        if (current.Members().FirstOrDefault(member => NodeOf(member) == NodeId.None.Value) is { Value: > 0 } stray)
        {
            // Remove a member whose node is unknown, once it is unresponsive. Its move was cancelled before the map
            // recorded it, and the map rejects every membership report that includes it.
            if (!MayLive(stray, now)) Propose(raft, [(StepKind.Remove, stray)], now);
        }
        else if (group.Wanted.Count > 0)
        {
            // Wait if the move wants a replica that has already been removed, because a removed replica must never be
            // added again. The pending membership report will cancel that move.
            if (group.Wanted.All(wanted => current.Contains(wanted.Id)
                || group.Replicas.All(known => known.Id != wanted.Id)))
                Advance(raft, current, group.Wanted, now);
        }
        else if (group.Id != GroupId.Meta && current.Learners.Any(IsLeftOver))
        {
            Propose(raft, current.Learners.Where(IsLeftOver).Select(learner => (StepKind.Remove, learner)), now);
        }
        else if (SuccessorOnActiveNode(current, group, now) is { } successor)
        {
            raft.TransferLeadership(successor, now);
        }
        else
        {
            _preference.Run(raft, group, _marks, now);
        }

        // No move is pending here, so a learner that is not a read replica is left over from a cancelled move.
        bool IsLeftOver(ReplicaId learner) => !group.Replicas.Any(known => known.Id == learner && known.IsReadReplica);
    }

    /// <summary>
    /// If this node is not active, returns a replica on an active node that should take over the leadership. A draining
    /// node must not lead any group, even while its replicas wait to be moved. This also applies to the meta group,
    /// although the node keeps its replica of that group.
    /// </summary>
    private ReplicaId? SuccessorOnActiveNode(Configuration current, GroupDescriptor group, MonotonicTime now)
    {
        var map = services.Map()!;
        if (map.Find(services.Options.Id) is not { State: not NodeState.Active }) return null;
        return group.Replicas.Where(member => map.Find(member.Node) is { State: NodeState.Active }
            && current.IsVoter(member.Id) && IsLive(member.Id, now))
            .OrderByDescending(member => followers.Suitability(member.Id)).Select(member => (ReplicaId?)member.Id)
            .FirstOrDefault();
    }

    /// <summary>
    /// Adds the new replicas as learners. Once they have caught up, one change promotes them and removes the old
    /// replicas. A leader that must leave transfers its leadership first.
    /// </summary>
    private void Advance(
        RaftNode raft, Configuration current, IReadOnlyList<ReplicaDescriptor> wanted, MonotonicTime now)
    {
        if (current.Members().FirstOrDefault(member => IsInTheWay(member, wanted)) is { Value: > 0 } old)
        {
            RemoveForReplacement(raft, current, old, now);
            return;
        }
        var missing = wanted.Select(member => member.Id).Where(id => !current.Contains(id)).Order().ToList();
        if (missing.Count > 0)
        {
            Propose(raft, missing.Select(id => (StepKind.AddLearner, id)), now);
            return;
        }
        var voters = wanted.Where(member => member.Kind == ReplicaKind.Voter).Select(member => member.Id).ToList();
        var coming = voters.Where(current.IsLearner).Order().ToList();
        // Promote a learner only after it has stored a configuration that includes it. Until then, it may delete
        // itself.
        var configured = raft.ConfigurationIndexAt(raft.Commit);
        if (coming.Exists(learner => !_marks.IsCloseBehind(followers.Of(learner), configured, now))) return;
        // Voters that must be demoted or removed, and learners that are no longer wanted.
        var leaving = current.Members().Where(member => !voters.Contains(member)
            && (current.IsVoter(member) || wanted.All(each => each.Id != member))).ToList();
        if (leaving.Contains(replica.Id))
        {
            // If no remaining member is a live voter yet, promote the learners first.
            var successor = current.Voters.Where(voter => voters.Contains(voter) && IsLive(voter, now))
                .OrderByDescending(followers.Suitability).FirstOrDefault();
            if (successor != ReplicaId.None)
            {
                raft.TransferLeadership(successor, now);
                return;
            }
            leaving.Clear();
        }
        var silent = voters.Count(id => !IsLive(id, now));
        // Wait unless a quorum of the new voters is responsive. The old configuration needs no such check, because this
        // replica could not be the leader without a responsive quorum.
        if (silent > (voters.Count - 1) / 2) return;
        // Keep live replicas while one of the remaining voters is unresponsive. Otherwise a group that has lost one
        // copy would lose another.
        if (silent > 0) leaving.RemoveAll(id => MayLive(id, now));
        if (coming.Count + leaving.Count == 0) return;
        Propose(
            raft, coming.Select(id => (StepKind.AddVoter, id)).Concat(
            leaving.Select(id => (wanted.Any(member => member.Id == id) ? StepKind.AddLearner : StepKind.Remove, id))),
            now);
    }

    /// <summary>
    /// Whether the member must be removed because its node is to host a newer replica of the same group. A node can
    /// host only one replica per group.
    /// </summary>
    private bool IsInTheWay(ReplicaId member, IReadOnlyList<ReplicaDescriptor> wanted) =>
        wanted.All(each => each.Id != member)
        && wanted.Any(each => each.Id > member && each.Node.Value == NodeOf(member));

    /// <summary>
    /// Removes a replica before its replacement on the same node is added, so that no node deletes data on which a
    /// quorum depends. A live voter is removed only if all other voters are alive.
    /// </summary>
    private void RemoveForReplacement(RaftNode raft, Configuration current, ReplicaId old, MonotonicTime now)
    {
        if (current.IsVoter(old) && MayLive(old, now)
            && (current.Voters.Count == 1 || current.Voters.Any(voter => !IsLive(voter, now))))
            return;
        if (old == replica.Id) raft.TransferLeadership(followers.Furthest(current, old), now);
        else if (!CanReplace(old, now)) _replaceable = null;
        else if (_replaceable?.Old != old) _replaceable = (old, now);
        else if (HasQuorumWithout(current, old, _replaceable.Value.Since))
            Propose(raft, [(StepKind.Remove, old)], now);
    }

    /// <summary>
    /// Whether most of the remaining voters have responded since the given time. A voter that has just lost its disk
    /// still counts as live, but the group could never elect a leader again if it depended on that voter.
    /// </summary>
    private bool HasQuorumWithout(Configuration current, ReplicaId old, MonotonicTime since)
    {
        if (!current.IsVoter(old)) return true;

        var responders = current.Voters.Count(voter =>
            voter != old && (voter == replica.Id || followers.HasRespondedSince(voter, since)));
        return 2 * responders > current.Voters.Count - 1;
    }

    /// <summary>
    /// Whether this leader can give the replacement a complete copy. Otherwise the old replica must stay, because it
    /// may have the only intact copy of a record. This replica first reads all of its own records, even if the old
    /// replica seems healthy, because a replica that has just stopped still counts as live.
    /// </summary>
    private bool CanReplace(ReplicaId old, MonotonicTime now)
    {
        var map = services.Map()!;
        if (map.Find(replica.Group)?.Replicas.Any(each => each.Id == old && map.IsLost(each)) == true) return true;
        if (replica.Corruption is not null) return false;

        if (_verification is null || (_verification.IsCompleted && now >= _verification.Result.Expiry))
            _verification = sources.VerifyAsync(replica);
        return _verification is { IsCompleted: true, Result.IsIntact: true };
    }

    private bool IsLive(ReplicaId id, MonotonicTime now) =>
        id == replica.Id || followers.HasRespondedWithin(id, now, services.Options.ElectionTimeoutMax);

    /// <summary>
    /// Whether the replica may be alive. Unlike <see cref="IsLive"/>, it is also true for a replica that has not
    /// responded yet because this leader was elected only recently.
    /// </summary>
    private bool MayLive(ReplicaId id, MonotonicTime now) =>
        id == replica.Id || followers.SilenceOf(id, now) < services.Options.ElectionTimeoutMax;

    private static void Propose(RaftNode raft, IEnumerable<(StepKind Kind, ReplicaId Id)> steps, MonotonicTime now) =>
        raft.ProposeConfigurationChange(
            new ConfigurationChange([.. steps.Select(step => new ConfigurationChange.Step(step.Kind, step.Id))]), now);
}
