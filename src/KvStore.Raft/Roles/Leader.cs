using KvStore.Raft.Replication;

namespace KvStore.Raft.Roles;

/// <summary>
/// The role that replicates the log, confirms its leadership with heartbeat rounds, and serves proposals and reads
/// (Raft paper §5.3, dissertation §6.4).
/// </summary>
internal sealed class Leader(Replica replica) : Role(replica)
{
    private readonly ProgressTable _progress = new(replica.Self);
    private readonly HeartbeatSendTimes _rounds = new();
    private readonly PendingReads _reads = new(replica.Options.PendingReadsMax);
    private readonly LeadershipTransfer _transfer = new();
    private readonly AppendSender _appender = new(replica);
    private readonly LogIndex _termStart = replica.Log.Last.Next;
    private readonly TimeSpan _ownLeaseTime = replica.Voter.Reported.LeaseTimeFor(replica.Voter.Reported);
    private MonotonicTime _lastRound = replica.Now;
    private MonotonicTime _lastTick = replica.Now;
    private MonotonicTime _stepDownNotBefore = replica.Now;
    private bool _unsent;
    /// <summary>Whether a follower has not yet been sent the current commit index.</summary>
    private bool _hasUnsentCommit;
    /// <summary>Whether the next flush must send the delayed commit index, because a tick has passed.</summary>
    private bool _mustSendCommit;

    public override RaftRole Kind => RaftRole.Leader;

    public override bool HasUnsent => _unsent || (_reads.HasWaiting && HasCommittedInTerm);

    public override LogIndex ReplicatedToAll => _progress.LeastMatch(Log.Last);

    public IReadOnlyList<Progress> Followers => _progress.Others;

    /// <summary>
    /// Whether an entry of this term is committed. Only then does the leader's commit index cover everything that
    /// earlier terms committed (Raft paper §5.4.2).
    /// </summary>
    private bool HasCommittedInTerm => Log.Commit >= _termStart;

    public override MonotonicTime PromisedUntil => _progress.QuorumRoundSent() + Replica.Options.ElectionTimeoutMin;

    /// <inheritdoc cref="RaftNode.LeadershipConfirmedAt"/>
    public MonotonicTime? ConfirmedAt => _progress.QuorumRound() > 0 ? _progress.QuorumRoundSent() : null;

    public override void Enter()
    {
        _progress.Configure(Replica.Configuration, Log.Last.Next, Replica.Now);
        Append(EntryKind.TermStart, default);
        UpdateOwn();
        StartRound();
    }

    public override void Leave()
    {
        Replica.Voter.PromiseUntil(PromisedUntil);
        foreach (var read in _reads.TakeAll()) Answer(read, LogIndex.None, failed: true);
    }

    public override void Campaign() { }

    public override void Tick()
    {
        var now = Replica.Now;
        // After a process pause, responses may still be queued in the inbox. Allow time to process them before stepping
        // down for lack of a quorum.
        if (now >= _lastTick + Replica.Options.ElectionTimeoutMin)
            _stepDownNotBefore = now + Replica.Options.HeartbeatInterval * 2;
        _lastTick = now;
        if (_transfer.IsActive && now >= _transfer.Until) _transfer.Abort();
        UpdateOwn();
        if (now >= _stepDownNotBefore)
        {
            if (now >= _progress.QuorumContact() + Replica.Options.ElectionTimeoutMax)
            {
                Replica.BecomeFollower(Replica.Term, ReplicaId.None);
                return;
            }
            if (Replica.IsDiskStalled)
            {
                StepDownAndTransfer();
                return;
            }
        }
        if (now >= _lastRound + HeartbeatInterval()) StartRound();
        if (_hasUnsentCommit) _unsent = _mustSendCommit = true;
    }

    public override void Flush()
    {
        if (_reads.HasWaiting && HasCommittedInTerm) StartRound();
        if (!_unsent) return;
        _unsent = false;
        var mustSendCommit = _mustSendCommit || !Replica.Options.CommitWaitsForTick;
        _mustSendCommit = _hasUnsentCommit = false;
        foreach (var progress in _progress.Others) _hasUnsentCommit |= _appender.Send(progress, mustSendCommit);
    }

    public override ProposeResult Propose(ReadOnlyMemory<byte> payload)
    {
        if (Refusal() is { } refusal) return refusal;
        var bytes = payload.Length + Entry.OverheadBytes;
        if (Log.UncommittedBytes > 0 && Log.UncommittedBytes + bytes > Replica.Options.UncommittedBytesMax)
            return new ProposeResult(ProposeStatus.Overloaded, LogIndex.None, Replica.Term,
                "too many bytes are waiting to be committed");
        var entry = Append(EntryKind.Normal, payload);
        return new ProposeResult(ProposeStatus.Accepted, entry.Index, entry.Term);
    }

    public override ProposeResult ProposeConfigurationChange(ConfigurationChange change)
    {
        if (Refusal() is { } refusal) return refusal;
        // The first entry of the term must be committed first. Otherwise, conflicting changes by two leaders could both
        // be committed (Ongaro's 2015 correction to the dissertation).
        string? reason;
        Configuration? next = null;
        if (!HasCommittedInTerm) reason = "no entry of this term is committed yet";
        else if (Replica.Configurations.LatestIndex > Log.Commit) reason = "the previous change is not committed yet";
        else Replica.Configuration.TryApply(change, out next, out reason);
        if (next is null)
            return new ProposeResult(ProposeStatus.ConfigurationChangeRefused, LogIndex.None, Replica.Term, reason);
        var entry = Append(EntryKind.ConfigurationChange, next.Encode());
        return new ProposeResult(ProposeStatus.Accepted, entry.Index, entry.Term);
    }

    public override void ReadIndex(ulong requestId, ReadConfirmationMode proof)
    {
        var read = new PendingReads.Read(Replica.Self, requestId);
        if (!_reads.TryAdd(read)) Answer(read, LogIndex.None, failed: true);
    }

    protected override void OnReadIndex(RaftMessage message)
    {
        var read = new PendingReads.Read(message.From, message.Round);
        if (message.Proof == ReadConfirmationMode.Lease && TryAnswerUnderLease(read)) return;
        if (!_reads.TryAdd(read)) Answer(read, LogIndex.None, failed: true);
    }

    /// <summary>
    /// Answers a forwarded read without a heartbeat round if the lease is valid. The host read the clock after the
    /// request arrived. If the lease is valid at that time, no other leader can have committed anything before the read
    /// began, regardless of how late the response is delivered.
    /// </summary>
    private bool TryAnswerUnderLease(PendingReads.Read read)
    {
        if (_progress.Find(read.Asker) is not { } progress || !(Replica.Now < Lease(Replica.Now)?.Until)) return false;
        Answer(read, Log.Commit, failed: false);
        // The follower now waits for this commit index. No heartbeat round will deliver it, so send it in the next
        // flush.
        progress.AwaitsCommit = _unsent = true;
        return true;
    }

    public override bool TransferLeadership(ReplicaId target)
    {
        if (_transfer.IsActive && _transfer.Target == target) return true;
        if (target == Replica.Self || !Replica.Configuration.IsVoter(target)
            || _progress.Find(target) is not { } progress)
            return false;
        _transfer.Start(target, Replica.Now + Replica.Options.ElectionTimeoutMax);
        if (progress.Match == Log.Last) SendTimeoutNow(target);
        return true;
    }

    public override LeaderLease? Lease(MonotonicTime now)
    {
        if (!HasCommittedInTerm || _transfer.LeaseGivenUp || Replica.Clocks.Fault is not null
            || _progress.Own is not { } own)
            return null;
        own.SetOwn(Log.Persisted, _rounds.Newest, now > Replica.Now ? now : Replica.Now);
        own.ExtendLease(own.RoundSent + _ownLeaseTime);
        return new LeaderLease(Replica.Term, _progress.QuorumLeaseUntil());
    }

    /// <summary>
    /// Returns the configured interval, or half of the shortest promise if that is less. A follower with a shorter
    /// election timeout would otherwise start elections between the heartbeats.
    /// </summary>
    private TimeSpan HeartbeatInterval()
    {
        var interval = Replica.Options.HeartbeatInterval;
        foreach (var progress in _progress.Others)
            if (progress.Promise.Duration / 2 is { Ticks: > 0 } half && half < interval) interval = half;
        return interval;
    }

    public override void OnPersisted()
    {
        UpdateOwn();
        CommitWhatQuorumHolds();
    }

    public override void OnUnreachable(ReplicaId replica)
    {
        if (_progress.Find(replica) is { State: ProgressState.Replicate } progress) progress.BecomeProbe();
    }

    public override void LimitInFlight(ReplicaId replica, long bytesMax)
    {
        if (_progress.Find(replica) is { } progress) progress.InFlightBytesMax = bytesMax;
    }

    public override void OnSnapshotReport(ReplicaId replica, SnapshotOutcome outcome, LogIndex index)
    {
        if (_progress.Find(replica) is not { State: ProgressState.Snapshot } progress) return;
        progress.SnapshotEnded(outcome == SnapshotOutcome.Sent ? LogIndex.Min(index, Log.Last) : LogIndex.None);
    }

    /// <summary>Tells a removed replica of its removal, which it may have missed during a network partition.</summary>
    public override void OnCampaignOf(ReplicaId replica)
    {
        if (HasCommittedInTerm && Replica.Configurations.LatestIndex <= Log.Commit
            && !Replica.Configuration.Contains(replica))
            TellRemoved(replica);
    }

    protected override void OnLeaderMessage(RaftMessage message) =>
        Invariant.That(false,
            $"one leader per term: {message.From} sent {message.Kind} in term {message.Term} that {Replica.Self} leads");

    protected override void OnAppendEntriesResponse(RaftMessage message)
    {
        if (_progress.Find(message.From) is not { } progress || message.Index > Log.Last) return;
        progress.Contact = Replica.Now;
        _unsent = true;
        if (message.Reject)
        {
            var agreesAtMost = message.HintIndex;
            if (message.LogTerm > Term.None && message.HintIndex <= Log.Last && message.HintIndex >= Log.SnapshotIndex)
                agreesAtMost = Log.LastAtMost(message.HintIndex, message.LogTerm);
            progress.Refused(message.Index, agreesAtMost);
            return;
        }
        if (!progress.Accepted(message.Index, Log.First)) return;
        CommitWhatQuorumHolds();
        if (Replica.Role != this) return;
        if (_transfer.IsActive && _transfer.Target == message.From && progress.Match == Log.Last)
            SendTimeoutNow(message.From);
    }

    protected override void OnHeartbeatResponse(RaftMessage message)
    {
        if (_progress.Find(message.From) is not { } progress || _rounds.SentAt(message.Round) is not { } sent) return;
        if (message.ClockMicroseconds != 0) Replica.Clocks.Note(message.From, message.ClockMicroseconds, sent);
        progress.Contact = Replica.Now;
        progress.AnsweredRound(message.Round, sent);
        progress.Promise = message.Promise;
        progress.ExtendLease(sent + message.Promise.LeaseTimeFor(Replica.Voter.Reported));
        progress.IsProbing = false;
        if (progress.Match < Log.Last)
        {
            progress.NeedsCheck = true;
            _unsent = true;
        }
        AnswerProvenReads();
    }

    private ProposeResult? Refusal() =>
        _transfer.IsActive
            ? new ProposeResult(ProposeStatus.Transferring, LogIndex.None, Replica.Term,
                $"leadership is being transferred to replica {_transfer.Target}") : null;

    private Entry Append(EntryKind kind, ReadOnlyMemory<byte> payload)
    {
        var entry = new Entry(Replica.Term, Log.Last.Next, kind, payload);
        Replica.Append(entry);
        if (kind == EntryKind.ConfigurationChange) _progress.Configure(Replica.Configuration, entry.Index, Replica.Now);
        _unsent = true;
        return entry;
    }

    private void UpdateOwn() => _progress.Own?.SetOwn(Log.Persisted, _rounds.Newest, Replica.Now);

    private void StartRound()
    {
        var round = ++Replica.RoundsStarted;
        _rounds.Add(round, Replica.Now, Replica.Options.ElectionTimeoutMin);
        _lastRound = Replica.Now;
        UpdateOwn();
        if (HasCommittedInTerm) _reads.Start(round, Log.Commit);
        foreach (var progress in _progress.Others) _appender.SendHeartbeat(progress, round);
        AnswerProvenReads();
    }

    private void AnswerProvenReads()
    {
        var proven = _progress.QuorumRound();
        while (_reads.TryTake(proven, out var index, out var reads))
            foreach (var read in reads) Answer(read, index, failed: false);
    }

    private void Answer(PendingReads.Read read, LogIndex index, bool failed)
    {
        if (read.Asker == Replica.Self)
        {
            Replica.Outbox.Answer(new ReadState(read.RequestId, index, failed));
            return;
        }
        Replica.Outbox.Send(new RaftMessage
        {
            Kind = MessageKind.ReadIndexResponse,
            From = Replica.Self,
            To = read.Asker,
            Term = Replica.Term,
            Index = index,
            Round = read.RequestId,
            Reject = failed,
        });
    }

    /// <summary>
    /// Commits up to the highest index that a quorum has stored, if that entry belongs to the current term. Entries of
    /// earlier terms are committed only together with an entry of the current term (Raft paper, figure 8).
    /// </summary>
    private void CommitWhatQuorumHolds()
    {
        var index = _progress.QuorumMatch();
        if (Replica.Options.CommitWaitsForOwnWrite && _progress.Own is { } own) index = LogIndex.Min(index, own.Match);
        if (index <= Log.Commit || Log.TermAt(index) != Replica.Term) return;
        var isChangeDecided = Replica.Configurations.LatestIndex > Log.Commit
            && Replica.Configurations.LatestIndex <= index;
        Log.CommitTo(index);
        _unsent = true;
        if (isChangeDecided) TellRemoved();
        OnConfigurationCommitted();
    }

    private void TellRemoved()
    {
        foreach (var member in Replica.Configurations.At(Replica.Configurations.LatestIndex.Previous).Members())
        {
            if (Replica.Configuration.Contains(member)) continue;
            if (member == Replica.Self) Replica.LearnRemoval(Log.Commit);
            else TellRemoved(member);
        }
    }

    private void TellRemoved(ReplicaId member) =>
        Replica.Outbox.Send(
            new RaftMessage
            {
                Kind = MessageKind.Removed, From = Replica.Self, To = member, Term = Replica.Term, Index = Log.Commit,
            });

    private void OnConfigurationCommitted()
    {
        if (Replica.Configurations.LatestIndex > Log.Commit) return;
        var configuration = Replica.Configuration;
        if (configuration is { IsJoint: true, AutoLeave: true })
        {
            var canLeave = configuration.TryApply(ConfigurationChange.Leave, out var next, out _);
            Invariant.That(canLeave && next is not null);
            Append(EntryKind.ConfigurationChange, next.Encode());
            CommitWhatQuorumHolds();
        }
        else if (!configuration.IsVoter(Replica.Self)) StepDownAndTransfer();
    }

    /// <summary>
    /// Steps down voluntarily, and transfers leadership to a voter that has the whole log if there is one.
    /// </summary>
    private void StepDownAndTransfer()
    {
        Flush();
        foreach (var progress in _progress.Others)
        {
            if (progress.Match != Log.Last || !Replica.Configuration.IsVoter(progress.Replica)) continue;
            SendTimeoutNow(progress.Replica);
            break;
        }
        Replica.BecomeFollower(Replica.Term, ReplicaId.None);
    }

    private void SendTimeoutNow(ReplicaId target)
    {
        _transfer.GiveUpLease();
        Replica.Outbox.Send(
            new RaftMessage { Kind = MessageKind.TimeoutNow, From = Replica.Self, To = target, Term = Replica.Term });
    }
}
