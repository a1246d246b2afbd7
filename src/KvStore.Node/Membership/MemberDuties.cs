using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using StepKind = KvStore.Raft.ConfigurationChange.StepKind;

namespace KvStore.Node.Membership;

/// <summary>
/// What the leader of a group does to make its members those that the cluster map wants, one step of Raft at a time,
/// and to tell the map who they are (docs/internals/membership.md). It keeps nothing that matters: configuration and
/// map say which step is next, whoever leads.
/// </summary>
internal sealed class MemberDuties(GroupReplica replica, DriverServices services, FollowerProgress followers)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan ReportTime = TimeSpan.FromSeconds(5);

    private readonly LeaderBalance _balance = new(replica, services, followers);
    private readonly CatchUpMarks _marks = new(services.Options.ElectionTimeoutMin);
    private readonly FollowerReports _reports = new(replica, services, followers);
    private MonotonicTime _next;
    /// <summary>Written by the worker that gets the answer.</summary>
    private volatile bool _isReporting;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        _balance.Run(raft, now);
        if (now < _next || raft.Role != RaftRole.Leader) return;
        _next = now + Interval;
        _marks.Note(raft.LastIndex, now);
        _reports.Run(raft, now);
        if (services.Map() is not { ClusterVersion: >= ClusterVersions.ChangingMap } map
            || map.Find(replica.Group) is not { } group)
            return;
        var (committed, index) = (raft.ConfigurationAt(raft.Commit), raft.ConfigurationIndexAt(raft.Commit).Value);
        // One change at a time: what is in force and not committed may still be taken back.
        if (!ReferenceEquals(committed, raft.Configuration) || committed.IsJoint) return;
        if (index > group.ConfigurationIndex || ReplicaChanges.IsRecovered(map, group, committed.Members()))
            Report(committed, index, now);
        // A newer map than this node has may want a member with a greater id than this one knows; and what is committed
        // may be further than this leader has heard.
        if (raft.Commit.Value >= group.ConfigurationIndex
            && committed.Members().All(member => member <= map.LastReplica))
            Advance(raft, committed, group, now);
    }

    /// <summary>Also when the members are the same as before: who learned in between finds itself removed.</summary>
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
        services.Calls.Call(
            GroupId.Meta, new GroupCommand { ChangeClusterMap = new ChangeClusterMap { CopyReplicas = copy } },
            now + ReportTime, CallRetry.UntilAnswered, (_, _, _) => _isReporting = false);
    }

    private ulong NodeOf(ReplicaId member) =>
        (member == replica.Id ? services.Options.Id : services.Addresses.NodeOf(replica.Group, member)).Value;

    private void Advance(RaftNode raft, Configuration current, GroupDescriptor group, MonotonicTime now)
    {
        if (current.Members().FirstOrDefault(member => NodeOf(member) == NodeId.None.Value) is { Value: > 0 } stray)
        {
            // Its wish was taken back before the map heard that it came. The map takes no copy with it.
            if (!MayLive(stray, now)) Propose(raft, [(StepKind.Remove, stray)], now);
        }
        else if (group.Wanted.Count > 0)
        {
            // What has left the group does not come back: the map is about to hear of it.
            if (group.Wanted.All(wanted => current.Contains(wanted.Id)
                || group.Replicas.All(known => known.Id != wanted.Id)))
                Advance(raft, current, group.Wanted, now);
        }
        else if (group.Id != GroupId.Meta && current.Learners.Count > 0)
        {
            // They were to come, and that was taken back.
            Propose(raft, current.Learners.Select(learner => (StepKind.Remove, learner)), now);
        }
        else if (HeirOnActiveNode(current, group, now) is { } heir)
        {
            raft.TransferLeadership(heir, now);
        }
    }

    /// <summary>
    /// A node that is drained leads nothing, also while its replicas wait for their turn; that of the meta group stays.
    /// </summary>
    private ReplicaId? HeirOnActiveNode(Configuration current, GroupDescriptor group, MonotonicTime now)
    {
        var map = services.Map()!;
        if (map.Find(services.Options.Id) is not { State: not NodeState.Active }) return null;
        return group.Replicas.Where(member => map.Find(member.Node) is { State: NodeState.Active }
            && current.IsVoter(member.Id) && IsLive(member.Id, now))
            .OrderByDescending(member => followers.Of(member.Id)).Select(member => (ReplicaId?)member.Id)
            .FirstOrDefault();
    }

    /// <summary>
    /// Learners first; when they are close behind, the swap in one change, after the leadership of a leader that leaves
    /// was given away.
    /// </summary>
    private void Advance(
        RaftNode raft, Configuration current, IReadOnlyList<ReplicaDescriptor> wanted, MonotonicTime now)
    {
        if (current.Members().FirstOrDefault(member => IsInTheWay(member, wanted)) is { Value: > 0 } old)
        {
            MakeWay(raft, current, old, now);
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
        // A learner that holds no configuration with itself may give itself up.
        var configured = raft.ConfigurationIndexAt(raft.Commit);
        if (coming.Exists(learner => !_marks.IsCloseBehind(followers.Of(learner), configured, now))) return;
        // Voters that are to be none any more, and learners that nobody wants.
        var leaving = current.Members().Where(member => !voters.Contains(member)
            && (current.IsVoter(member) || wanted.All(each => each.Id != member))).ToList();
        if (leaving.Contains(replica.Id))
        {
            // Among those that stay there may be no voter yet: then they are made voters first.
            var heir = current.Voters.Where(voter => voters.Contains(voter) && IsLive(voter, now))
                .OrderByDescending(followers.Of).FirstOrDefault();
            if (heir != ReplicaId.None)
            {
                raft.TransferLeadership(heir, now);
                return;
            }
            leaving.Clear();
        }
        var silent = voters.Count(id => !IsLive(id, now));
        // The old configuration has a quorum, or this replica would not lead. The new one has to have one too.
        if (silent > (voters.Count - 1) / 2) return;
        // Nobody who lives leaves while somebody who stays is silent: else a group that has lost one copy would lose
        // another.
        if (silent > 0) leaving.RemoveAll(id => MayLive(id, now));
        if (coming.Count + leaving.Count == 0) return;
        Propose(
            raft, coming.Select(id => (StepKind.AddVoter, id)).Concat(
            leaving.Select(id => (wanted.Any(member => member.Id == id) ? StepKind.AddLearner : StepKind.Remove, id))),
            now);
    }

    /// <summary>Its node is to hold a later replica of the group, and holds one at a time.</summary>
    private bool IsInTheWay(ReplicaId member, IReadOnlyList<ReplicaDescriptor> wanted) =>
        wanted.All(each => each.Id != member)
        && wanted.Any(each => each.Id > member && each.Node.Value == NodeOf(member));

    /// <summary>
    /// It leaves the group before its successor is added, so that no node deletes what a quorum counts on. A voter that
    /// lives goes only where everybody else lives.
    /// </summary>
    private void MakeWay(RaftNode raft, Configuration current, ReplicaId old, MonotonicTime now)
    {
        if (current.IsVoter(old) && MayLive(old, now)
            && (current.Voters.Count == 1 || current.Voters.Any(voter => !IsLive(voter, now))))
            return;
        if (old == replica.Id) raft.TransferLeadership(followers.Furthest(current, old), now);
        else Propose(raft, [(StepKind.Remove, old)], now);
    }

    private bool IsLive(ReplicaId id, MonotonicTime now) =>
        id == replica.Id || followers.IsHeard(id, now, services.Options.ElectionTimeoutMax);

    /// <summary>A new leader has heard of nobody yet: that makes none of them dead.</summary>
    private bool MayLive(ReplicaId id, MonotonicTime now) =>
        id == replica.Id || followers.SilenceOf(id, now) < services.Options.ElectionTimeoutMax;

    private static void Propose(RaftNode raft, IEnumerable<(StepKind Kind, ReplicaId Id)> steps, MonotonicTime now) =>
        raft.ProposeConfigurationChange(
            new ConfigurationChange([.. steps.Select(step => new ConfigurationChange.Step(step.Kind, step.Id))]), now);
}
