using KvStore.Node.Consensus;
using KvStore.Node.Expiry;
using KvStore.Node.Keyspaces;
using KvStore.Node.Leases;
using KvStore.Node.Locks;
using KvStore.Node.Membership;
using KvStore.Node.Reconciliation;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Leadership;

/// <summary>
/// The periodic work of a group's leader: history compaction, membership changes, placement, the expiry of leases
/// and keys, fence removal, reconciliation, open transactions and hand-offs. It runs on the group's loop, and each task
/// checks the role itself. After a data group's leader has stepped down, its tasks run once more to reset their state.
/// </summary>
internal sealed class LeaderTasks : ILeaderTasks
{
    /// <summary>
    /// How often the leader checks for pending range splits, moves and merges. The interval matters only after a leader
    /// change, because a new cluster map triggers a check at once.
    /// </summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly GroupReplica _replica;
    private readonly RaftNode _raft;
    private readonly GroupClock _clock;
    private readonly ProposalQueue _proposals;
    private readonly DriverServices _services;
    private readonly Action<GroupReplica> _driveHandOffs;
    private readonly Action _buildIndexes;
    private readonly ClusterVersionGuard _versions;
    private readonly LeaderProposals _duties;
    private readonly MembershipTasks _members;
    private readonly PlacementTasks _placement;
    private readonly LeaseTasks _leases;
    private readonly ExpiryTasks _expiry;
    private readonly IndexedExpiryTasks _indexedExpiry;
    private readonly FenceRemovals _fences;
    private readonly ReconciliationTasks _reconciliation;
    private readonly TransactionTasks _transactions;
    private readonly KeyspaceTasks _keyspaces;
    private MonotonicTime _nextPoll;
    private bool _ranAsLeader;

    public LeaderTasks(GroupReplica replica, RaftNode raft, GroupClock clock, ProposalQueue proposals,
        FollowerProgress followers, DriverServices services, LeaderServices leader)
    {
        (_replica, _raft, _clock, _proposals, _services) = (replica, raft, clock, proposals, services);
        (_driveHandOffs, _buildIndexes) = (leader.DriveHandOffs, leader.BuildIndexes);
        _versions = new ClusterVersionGuard(services.Options.Id, services.Options.ElectionTimeoutMax);
        _duties = new LeaderProposals(replica, services, _versions, leader.FoundersVersion);
        _members = new MembershipTasks(replica, services, followers, leader.Calls, leader.Sources);
        _placement = new PlacementTasks(replica, services, followers, leader.Balancer, leader.Calls);
        _leases = new LeaseTasks(replica, leader.Calls.For(replica.Group));
        _expiry = new ExpiryTasks(replica);
        _indexedExpiry = leader.CreateIndexedExpiry(replica);
        _fences = new FenceRemovals(replica, leader.Calls.For(replica.Group));
        _reconciliation = new ReconciliationTasks(replica, leader.Calls, services.Map);
        _transactions = new TransactionTasks(replica, leader.SweepTransactions);
        _keyspaces = new KeyspaceTasks(replica, leader.Calls, services.Map, services.WallClock);
    }

    public void Run(MonotonicTime now)
    {
        if (_services.Map().AwaitsRaise())
        {
            _members.ResignBeforeRaise(_raft, now);
            return;
        }

        // Skip the tasks on a follower to save CPU time, because a follower runs this method twice per log entry.
        // Followers in the meta group still run them, because they record past range moves for the balancer.
        var isLeader = _raft.Role == RaftRole.Leader;
        if (isLeader || _ranAsLeader || _replica.Group == GroupId.Meta) RunDuties(now);
        _ranAsLeader = isLeader;
        if (now < _nextPoll) return;
        _nextPoll = now + PollInterval;
        // A copy carries remaining TTLs, which are too long until the downtime has been counted.
        if (!_replica.AwaitsExpiry) _driveHandOffs(_replica);
        if (_replica.Group == GroupId.Meta) _buildIndexes();
        if (_replica.Machine is { Owned: var owned } && _replica.Load.TrySample(owned, now))
            _replica.Utilization.Sample(
                now, _services.CpuUsage(), NodesOnMachine(), _replica.ApplyWorker.Busy.Total);
    }

    private int NodesOnMachine() => _services.Map() is { } map && map.Find(_services.Options.Id) is { } self
        ? map.Nodes.Count(self.SharesMachineWith) : 1;

    private void RunDuties(MonotonicTime now)
    {
        _duties.Run(_raft, _proposals, now);
        _members.Run(_raft, now);
        _placement.Run(_raft, _proposals, now);
        _leases.Run(_raft, _proposals, _clock, now);
        _expiry.Run(_raft, _proposals, _clock, now);
        _indexedExpiry.Run(_raft, now);
        if (_raft.Role == RaftRole.Leader && _replica.Machine is { } machine) _fences.Run(machine.Locks.Removals, now);
        _reconciliation.Run(_raft, now);
        _transactions.Run(_raft.Role, now);
        _keyspaces.Run(_raft, now);
    }

    public void ObserveVersion(NodeId node, uint version, MonotonicTime now) => _versions.Observe(node, version, now);

    public NodeError? Validate(ChangeClusterMap change, MonotonicTime now)
    {
        if (_services.Map() is not { } map)
            return new NodeError(NodeErrorCode.Unavailable, "there is no cluster map yet");
        if (change.ChangeCase != ChangeClusterMap.ChangeOneofCase.RaiseClusterVersion)
            return _placement.Refusal(change, map, now);
        return _versions.Refusal(change, map, _raft.Configuration.Members().Select(NodeOf), now) is { } refusal
            ? new NodeError(NodeErrorCode.FailedPrecondition, refusal) : null;
    }

    public NodeError? CheckReplaceable(NodeId node, MonotonicTime now) => _services.Map() switch
    {
        null => new NodeError(NodeErrorCode.Unavailable, "there is no cluster map yet"),
        var map => map.CheckMinimum() ?? _placement.CheckReplaceable(map, node, now),
    };

    private NodeId NodeOf(ReplicaId member) =>
        member == _replica.Id ? _services.Options.Id : _services.Addresses.NodeOf(_replica.Group, member);
}
