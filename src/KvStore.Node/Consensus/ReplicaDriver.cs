using KvStore.Node.Apply;
using KvStore.Node.Disk;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Consensus;

/// <summary>
/// The consensus side of one replica. It passes inputs to the <see cref="RaftNode"/> and processes each Ready. One
/// replica loop owns it.
/// </summary>
internal sealed class ReplicaDriver
{
    private readonly RaftNode _raft;
    private readonly GroupClock _clock;
    private readonly GroupTimeExchange _times;
    private readonly WallClockStamps _wallClocks;
    private readonly DowntimeExpiry _downtime;
    private readonly ProposalQueue _proposals;
    private readonly ReadIndexRounds _reads;
    private readonly DriverServices _services;
    private readonly ILeaderTasks _leaderTasks;
    private readonly RaftMessageSender _messages;
    private readonly LeaseRenewals _renewals = new();
    private readonly FollowerProgress _followers = new();
    private readonly CatchingUpFollowers _returning = new();
    private readonly ReplicaLog _log;
    private readonly GroupMemoryGuard _memory;
    private bool _stopped;
    private MonotonicTime? _transferUntil;
    /// <summary>
    /// The most recent read that the replica issued to confirm that it is up to date, or null before the first read.
    /// </summary>
    private ReadWaiter? _catchingUp;

    public ReplicaDriver(GroupReplica replica, ReplicaApplier applier, RaftNode raft, GroupClock clock,
        DriverServices services)
    {
        Replica = replica;
        Applier = applier;
        _raft = raft;
        _clock = clock;
        _times = new GroupTimeExchange(raft, clock);
        _services = services;
        var options = services.Options;
        _wallClocks = new WallClockStamps(replica.Id, raft, services);
        _proposals = new(replica, services.PayloadWriter, options.EntryBytesMax, options.Memory.GroupBytes,
            options.ValueBytesMax, new ProposalWindow(services.RoundTrips, options.EntryBytesMax), services.WallClock,
            services.Map, replica.Group == GroupId.Meta ? null : _wallClocks);
        _downtime = new DowntimeExpiry(replica, raft, _wallClocks, _proposals, options);
        _reads = new ReadIndexRounds(replica, services.Random.Next(), services.Options, services.RoundTrips);
        _leaderTasks = services.CreateLeaderTasks(replica, raft, clock, _proposals, _followers, services);
        _messages = new RaftMessageSender(replica, raft, _times, _wallClocks, _downtime, services);
        _log = new ReplicaLog(this, raft, clock, services);
        _memory = new GroupMemoryGuard(replica, raft, _followers, services);
    }

    public GroupReplica Replica { get; }
    public ReplicaApplier Applier { get; }

    /// <summary>
    /// Whether this replica should start the group's first election. That is the case if the group has never had a
    /// leader and this replica has the lowest id in the group.
    /// </summary>
    public bool LeadsFirst { get; init; }

    /// <summary>Set by the loop for replicas that need <see cref="Gather"/> in the current iteration.</summary>
    public bool Dirty { get; set; }

    /// <summary>Whether no caller is waiting here, and leadership has been transferred or cannot be.</summary>
    public bool IsDrained(MonotonicTime now) => _stopped
        || (_proposals.IsEmpty && _renewals.IsEmpty && _reads.IsEmpty && _log.IsSynced
            && (_raft.Role != RaftRole.Leader || !HasOtherVoter() || (_transferUntil is { } until && now >= until)));

    /// <summary>Called when the replica is added to its loop.</summary>
    public void Start(MonotonicTime now)
    {
        NoticeRole(now);
        LeadFirst(now);
    }

    /// <summary>
    /// In a group that has never had a leader, the replica with the lowest id campaigns as early as possible, and
    /// retries until a term begins. A new cluster thus waits for no election timeout, and its leaders are on the nodes
    /// that the first map intends. Retries are needed because each replica refuses to vote for a while after its own
    /// start.
    /// </summary>
    private void LeadFirst(MonotonicTime now)
    {
        if (LeadsFirst && _raft.Term == Term.None) _raft.Campaign(now);
    }

    public void Propose(WriteBatch batch)
    {
        if (!_stopped)
        {
            _proposals.Add(batch);
            return;
        }
        Replica.Unqueue(batch);
        batch.Failed(Replica.StoppedError());
    }

    public void Propose(GroupProposal proposal, MonotonicTime now)
    {
        if (_stopped) proposal.Completed(LogIndex.None, default, Replica.StoppedError());
        else if (_services.Map().CheckMinimum() is { } early
            && proposal.Command.ChangeClusterMap is not { RaiseClusterVersion: > 0 })
            proposal.Completed(LogIndex.None, default, early);
        else if (proposal.Command.CommandCase == GroupCommand.CommandOneofCase.KeepLeasesAlive)
            _renewals.Add(proposal, now);
        else if (proposal.Command.ChangeClusterMap is { } change
            && _leaderTasks.Validate(change, now) is { } problem)
            proposal.Completed(LogIndex.None, default, problem);
        else _proposals.Add(proposal);
    }

    public void CheckReplacement(NodeReplacementCheck check, MonotonicTime now) =>
        check.Complete(_stopped ? Replica.StoppedError() : _leaderTasks.CheckReplaceable(check.Node, now));

    public void CountCopies(ReplicationCountRequest counting, MonotonicTime now)
    {
        if (_stopped) counting.Fail(Replica.StoppedError());
        else counting.Run(Replica, _raft, _followers, NodeOf, now);
    }

    public void Read(ReadWaiter waiter)
    {
        if (_stopped) waiter.Fail(Replica.StoppedError());
        else _reads.Add(waiter);
    }

    public void Step(GroupMessage message, NodeId from, MonotonicTime now)
    {
        if (_stopped || message.To != Replica.Id.Value) return;
        message.AcceptsLease &= _services.LeaseTrust.Holds;
        RaftMessage decoded;
        try
        {
            decoded = FrameCodec.Decode(message);
        }
        catch (FormatException refused)
        {
            NodeLogMessages.MessageRefused(_services.Logger, Replica.Group, from, refused.Message);
            return;
        }
        // Ignore an InstallSnapshot message from the network. This node informs its Raft core of a snapshot itself,
        // after it has installed the snapshot.
        if (decoded.Kind == MessageKind.InstallSnapshot) return;
        _services.Addresses.Learn(Replica.Group, decoded.From, from);
        // A heartbeat's commit index covers only entries that this replica has acknowledged. If it is beyond the end of
        // the log, the replica has lost entries.
        if (decoded.Kind == MessageKind.Heartbeat && decoded.Term >= _raft.Term && decoded.Commit > _raft.LastIndex)
        {
            var evidence = $"node {from} has an acknowledgement of entry {decoded.Commit} of group {Replica.Group}, "
                + $"but the log ends at entry {_raft.LastIndex}";
            _services.Outdated.ReportLostEntries(Replica, evidence);
            return;
        }
        _followers.Observe(decoded, _raft.Term);
        _followers.ObserveHeartbeat(decoded, _raft.Term, message, now);
        _returning.Observe(decoded, _raft.Term, _raft.Commit, now);
        if (decoded.Kind == MessageKind.HeartbeatResponse && Replica.Group == GroupId.Meta)
            _leaderTasks.ObserveVersion(from, message.ClusterVersion, now);
        _followers.ObserveDisk(decoded.From, message, now);
        _memory.Observe(decoded, message, now);
        if (decoded.Kind == MessageKind.Heartbeat && decoded.Term >= _raft.Term)
            Replica.FullNode = new NodeId(message.FullNode);
        if (_services.Wal.Disk == DiskLevel.Full || _services.Wal.AwaitsCheckpoint || _memory.HasNoRoomFor(decoded))
        {
            if (LogGrowthLimiter.Reduce(decoded, _raft) is not { } reduced) return;
            decoded = reduced;
        }
        if (_downtime.TryDefer(decoded)) return;
        _raft.Step(decoded, now);
        if (_raft.ClockFault is { } fault && _services.LeaseTrust.ReportWrongClock())
            NodeLogMessages.ClockWrong(_services.Logger, Replica.Group, fault.Ours.TotalMilliseconds,
                fault.Theirs.TotalMilliseconds, from);
        _times.Learn(message, decoded, now);
        _wallClocks.Learn(message, decoded.From, now);
        _downtime.Learn(message, decoded);
        if (decoded.Term == _raft.Term) Replica.RecoveryPoint.Hear(message, now);
    }

    public void Tick(MonotonicTime now)
    {
        if (_stopped) return;
        _raft.SendsCommitEagerly = _services.RoundTrips.HasLongLinks;
        _raft.CampaignsLast = _services.DeclinesLeadership(Replica.Group);
        _raft.DiskStallAllowance = _services.Health.DiskStallAllowance;
        _raft.Tick(now);
        LeadFirst(now);
        _log.NoticeRemoval();
        CatchUp(now);
        if (Replica.Lag.Check(Replica, _services.Options, now) is { } lag) _services.LockWaits.Lags(Replica.Group, lag);
        _proposals.FailUndecided(now);
        Replica.RecoveryPoint.Tick(Replica, _raft.LeadershipConfirmedAt, now);
        if (Replica.View.Leader != NodeId.None) return;
        _services.Leaders.Leaderless(Replica, now);
        if (_services.Isolation.Check(Replica.Group, now) is { } isolated) DismissWaitingCalls(isolated);
    }

    /// <summary>Only another node can still learn the outcome of this replica's proposals and claims.</summary>
    private void DismissWaitingCalls(NodeError isolated)
    {
        _proposals.FailAppended(isolated with { OutcomeUnknown = true });
        _services.LockWaits.Lags(Replica.Group, isolated);
    }

    /// <summary>
    /// After the replica starts, issues empty linearizable reads until one succeeds. That proves that the replica has
    /// applied everything that the group had committed (<see cref="GroupReplica.HasCaughtUp"/>). If a recovery point
    /// interval is configured, the read is repeated at that interval to keep the recovery point recent.
    /// </summary>
    private void CatchUp(MonotonicTime now)
    {
        var isRecent = Replica.HasCaughtUp && !(now - Replica.FreshSince >= _services.Options.RecoveryPointInterval);
        Replica.IsBehind = Replica.HasCaughtUp && _services.Options.RecoveryPointInterval is not null
            && now - Replica.FreshSince > Readiness.BehindMax;
        if (isRecent || _raft.Leader == ReplicaId.None || _catchingUp is { IsDone: false }) return;
        _catchingUp = new ReadWaiter();
        _reads.Add(_catchingUp);
    }

    public void Applied(LogIndex index, MonotonicTime now)
    {
        if (!_stopped) _raft.Applied(LogIndex.Min(index, _raft.Commit), now);
    }

    public void Unreachable(NodeId node)
    {
        if (_stopped) return;
        foreach (var member in _raft.Configuration.Members())
            if (_services.Addresses.NodeOf(Replica.Group, member) == node) _raft.ReportUnreachable(member);
    }

    public void SnapshotSent(Snapshots.SnapshotReport report)
    {
        if (_stopped) return;
        if (report.Outcome != SnapshotOutcome.Sent) _returning.End(report.To);
        _raft.ReportSnapshot(report.To, report.Outcome, report.Index);
    }

    public void SnapshotContinued(Snapshots.SnapshotReport report) => _returning.Raise(report.To, report.Index);

    /// <summary>Informs the Raft core of a snapshot after the applied state has switched to it.</summary>
    public void SnapshotInstalled(Snapshots.InstalledSnapshot installed, MonotonicTime now)
    {
        if (_stopped) return;
        _clock.Set(installed.GroupTimeMicroseconds, now);
        _raft.Step(new RaftMessage
        {
            Kind = MessageKind.InstallSnapshot,
            From = installed.From,
            To = Replica.Id,
            Term = installed.SenderTerm,
            Index = installed.Metadata.Index,
            LogTerm = installed.Metadata.Term,
            Configuration = installed.Metadata.Configuration,
        }, now);
        Invariant.That(_raft.Commit >= installed.Metadata.Index, "the log is not behind what is applied");
    }

    /// <summary>Transfers leadership to the node if it has a voter of this group.</summary>
    public void Transfer(NodeId node, MonotonicTime now)
    {
        if (_stopped) return;
        foreach (var voter in _raft.Configuration.Voters)
            if (voter != Replica.Id && _services.Addresses.NodeOf(Replica.Group, voter) == node)
                _raft.TransferLeadership(voter, now);
    }

    public void TakeOver(ForcedReconfiguration order, MonotonicTime now)
    {
        if (_stopped) order.Refuse(Replica.StoppedError().Message);
        else order.Run(_raft, NodeOf, _services.Map(), _clock.At(now), now);
    }

    /// <summary>
    /// Starts a single transfer of leadership to the most up-to-date voter; see <see cref="IsDrained"/>. Returns true
    /// if this call started it.
    /// </summary>
    public bool Drain(MonotonicTime now)
    {
        _messages.IsStopping = true;
        if (_stopped || _transferUntil is not null || _raft.Role != RaftRole.Leader || !HasOtherVoter()) return false;
        _transferUntil = now + _services.Options.ElectionTimeoutMax;
        return _raft.TransferLeadership(_followers.Furthest(_raft.Configuration, Replica.Id), now);
    }

    /// <summary>Discards the log up to a checkpoint, except for a tail that followers may still need.</summary>
    public void Checkpointed(LogIndex index, LoopIteration iteration)
    {
        if (_stopped) return;
        // Advance the applied index to the checkpoint first. The apply worker reports that index only at the end of its
        // iteration, and a quick checkpoint may complete before that.
        Applied(index, iteration.Now);
        var slowest = _raft.Role == RaftRole.Leader
            ? _followers.Slowest(_raft.Configuration, Replica.Id) : (LogIndex?)null;
        _log.Truncate(index, slowest, _returning.RetentionFloor(iteration.Now), iteration);
    }

    /// <inheritdoc cref="ReplicaLog.Forget"/>
    public void Forget() => _log.Forget();

    /// <inheritdoc cref="ReplicaLog.IsForgotten"/>
    public bool IsForgotten => _log.IsForgotten;

    public void Durable(WalSubmission.Acknowledgement durable, LoopIteration iteration)
    {
        _log.Acknowledge();
        if (_stopped) return;
        if (durable.Last > LogIndex.None)
        {
            Replica.Durable = LogIndex.Max(Replica.Durable, durable.Last);
            _raft.Persisted(durable.Last, durable.Term, iteration.Now);
            _proposals.Logged(durable.Last, iteration.Now);
        }
        if (durable.HardState is { } state) _raft.HardStatePersisted(state);
        if (durable.HardState is not null) Replica.HasStoredTerm = true;
        Publish(iteration.Now);
        _messages.Send(durable.Messages, iteration);
    }

    /// <summary>Passes waiting proposals and reads to the Raft core, and carries out the core's output.</summary>
    public void Gather(LoopIteration iteration)
    {
        if (_stopped)
        {
            _log.SubmitRemoval(iteration);
            return;
        }
        NoticeRole(iteration.Now);
        RefuseOnFullDisk(iteration.Now);
        _memory.RefuseGrowth(_proposals, iteration.Now);
        _downtime.Run(iteration.Now);
        Replica.AwaitsExpiry = _proposals.AwaitsExpiry = _downtime.HoldsWrites;
        _leaderTasks.Run(iteration.Now);
        _renewals.MoveTo(_proposals, iteration.Now);
        _proposals.HoldsBatches = _services.Wal.AwaitsCheckpoint;
        if (!_downtime.HoldsEntries) iteration.Resume(this, _proposals.Fold(_raft, _clock, iteration.Now));
        if (!_downtime.HoldsReads) iteration.Resume(this, _reads.Begin(_raft, iteration.Now));
        while (_raft.HasReady)
        {
            var ready = _raft.TakeReady();
            NoticeRole(iteration.Now);
            Publish(iteration.Now);
            CarryOut(ready, iteration);
        }
        Publish(iteration.Now);
    }

    /// <summary>
    /// Rejects client proposals if a voter's disk has no room for them. The few entries that the leader proposes itself
    /// are still allowed, because they expire leases and compact history, which frees space.
    /// </summary>
    private void RefuseOnFullDisk(MonotonicTime now)
    {
        if (_raft.Role != RaftRole.Leader) return;
        var (voter, level) = _followers.Fullest(_raft.Configuration, now, _services.Options.ElectionTimeoutMax);
        if (_services.Wal.Disk is var own && own >= level) (voter, level) = (Replica.Id, own);
        Replica.FullNode = level == DiskLevel.Roomy ? NodeId.None : NodeOf(voter);
        if (level == DiskLevel.Roomy) return;
        if (level == DiskLevel.Full) _renewals.MoveTo(_proposals, now);
        _proposals.RefuseGrowth(level, LogGrowthLimiter.Error(Replica.FullNode, level));
    }

    private void CarryOut(Ready ready, LoopIteration iteration)
    {
        _messages.Send(ready.Messages, iteration);
        if (!_log.TrySubmit(ready, iteration)) _messages.Send(ready.MessagesAfterSync, iteration);
        if (ready.Committed.Count > 0) Apply(ready.Committed, iteration.Now);
        foreach (var state in ready.ReadStates)
            if (_reads.Answer(state) is { Count: > 0 } answered)
                Replica.ApplyWorker.Post(ApplyJob.Read(Applier, answered));
        foreach (var follower in ready.SnapshotsToSend) StartSnapshot(follower, iteration.Now);
    }

    private void Apply(IReadOnlyList<Entry> committed, MonotonicTime now)
    {
        List<AppendedProposals>? waiting = null;
        Configuration? configuration = null;
        foreach (var entry in committed)
        {
            if (_proposals.Take(entry, now) is { } appended) (waiting ??= []).Add(appended);
            if (entry.Kind == EntryKind.ConfigurationChange) configuration = _raft.ConfigurationAt(entry.Index);
        }
        Replica.ApplyWorker.Post(
            ApplyJob.Apply(Applier, new ApplyJob.Committed(committed, waiting ?? [], configuration), Replica.Machine));
    }

    private void StartSnapshot(ReplicaId follower, MonotonicTime now)
    {
        var node = _services.Addresses.NodeOf(Replica.Group, follower);
        if (node == NodeId.None)
        {
            _raft.ReportSnapshot(follower, SnapshotOutcome.Failed, LogIndex.None);
            return;
        }
        _returning.Begin(follower, Replica.Applied, now);
        _services.Snapshots.Start(Applier, follower, node, _raft.Term);
    }

    private void NoticeRole(MonotonicTime now)
    {
        var before = Replica.View;
        var leader = NodeOf(_raft.Leader);
        if (before.Role == _raft.Role && before.Term == _raft.Term && before.Leader == leader
            && ReferenceEquals(before.Configuration, _raft.Configuration))
            return;
        Replica.View = new ReplicaView(_raft.Role, _raft.Term, leader, _raft.Configuration)
        {
            LeadersSeen = before.LeadersSeen + (leader != NodeId.None && leader != before.Leader ? 1 : 0),
        };
        if (_raft.Role == RaftRole.Leader && before.Role != RaftRole.Leader) _followers.Clear(now);
        if (_raft.Role != RaftRole.Leader && before.Role == RaftRole.Leader)
            _proposals.LeadershipLost(now + _services.Options.ElectionTimeoutMax);
        if (before.Role != _raft.Role || before.Leader != leader) _services.Leaders.Changed(Replica, now);
    }

    /// <summary>
    /// Publishes the replica's log indexes and leader lease to readers on this node. Call it before the loop iteration
    /// sends any message or result, so that local readers never see older values than other nodes or callers do.
    /// </summary>
    private void Publish(MonotonicTime now)
    {
        Replica.Commit = _raft.Commit;
        Replica.Last = _raft.LastIndex;
        Replica.LastTerm = _raft.TermAt(Replica.Last);
        Replica.First = _raft.FirstIndex;
        Replica.GroupTimeOffset = (long)_clock.At(now) - now.Nanoseconds / 1000;
        var hasLease = !_downtime.HoldsReads && _raft.LeaseReadIndex(now) is not null;
        Replica.LeaseUntil = hasLease && _raft.LeaseView is { } lease ? lease.Until : default;
    }

    private NodeId NodeOf(ReplicaId member) =>
        member == Replica.Id ? _services.Options.Id : _services.Addresses.NodeOf(Replica.Group, member);

    private bool HasOtherVoter() => _raft.Configuration.Voters.Any(voter => voter != Replica.Id);

    public void Stop(NodeError error)
    {
        if (_stopped) return;
        _stopped = true;
        Replica.LeaseUntil = default;
        Replica.View = Replica.View with { Role = RaftRole.Follower, Leader = NodeId.None };
        _renewals.MoveAllTo(_proposals);
        _proposals.RefuseWaiting(error with { OutcomeUnknown = false });
        _proposals.FailAppended(error with { OutcomeUnknown = true });
        _reads.Fail(error);
    }
}
