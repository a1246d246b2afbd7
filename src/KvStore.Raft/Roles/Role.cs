namespace KvStore.Raft.Roles;

/// <summary>
/// The behaviour of a replica in one Raft role. All messages that reach a role belong to the replica's current term,
/// except for pre-vote messages.
/// </summary>
internal abstract class Role(Replica replica)
{
    protected Replica Replica { get; } = replica;
    protected RaftLog Log => Replica.Log;

    public abstract RaftRole Kind { get; }

    /// <summary>
    /// The time until which this role forbids voting for another candidate. Only a leader has such a time: it refuses
    /// to vote for as long as a quorum of its followers has promised not to vote.
    /// </summary>
    public virtual MonotonicTime PromisedUntil => new(long.MinValue);

    /// <summary>
    /// Whether this replica is itself running a pre-vote and has priority over the sender of a competing request.
    /// </summary>
    public virtual bool HasPriorityOver(RaftMessage rival) => false;

    /// <summary>
    /// The index up to which every replica that receives entries from this replica has stored the log.
    /// </summary>
    public virtual LogIndex ReplicatedToAll => Log.Last;

    public virtual bool HasUnsent => Replica.Reads.HasWaiting;

    public virtual void Enter() { }
    public virtual void Leave() { }
    public abstract void Tick();
    public virtual void Flush() => Replica.Reads.Flush();
    public virtual void OnPersisted() { }
    public virtual void OnHardStatePersisted(HardState state) { }
    /// <summary>Called when this replica has granted a pre-vote to another replica.</summary>
    public virtual void OnPreVoteGranted() { }
    /// <summary>Called when another replica requests a vote or pre-vote.</summary>
    public virtual void OnCampaignOf(ReplicaId replica) { }
    public virtual void OnUnreachable(ReplicaId replica) { }
    public virtual void LimitInFlight(ReplicaId replica, long bytesMax) { }
    public virtual void OnSnapshotReport(ReplicaId replica, SnapshotOutcome outcome, LogIndex index) { }
    public virtual ProposeResult Propose(ReadOnlyMemory<byte> payload) =>
        new(ProposeStatus.NotLeader, LogIndex.None, Replica.Term);
    public virtual ProposeResult ProposeConfigurationChange(ConfigurationChange change) =>
        new(ProposeStatus.NotLeader, LogIndex.None, Replica.Term);
    public virtual void ReadIndex(ulong requestId, ReadConfirmationMode proof) => Replica.Reads.Add(requestId, proof);
    public virtual bool TransferLeadership(ReplicaId target) => false;
    public virtual LeaderLease? Lease(MonotonicTime now) => null;

    public void Step(RaftMessage message)
    {
        switch (message.Kind)
        {
            case MessageKind.AppendEntries or MessageKind.Heartbeat or MessageKind.InstallSnapshot:
                OnLeaderMessage(message); break;
            case MessageKind.RequestVote: Replica.Voter.AnswerVote(message); break;
            case MessageKind.RequestPreVote: Replica.Voter.AnswerPreVote(message); break;
            case MessageKind.AppendEntriesResponse: OnAppendEntriesResponse(message); break;
            case MessageKind.HeartbeatResponse: OnHeartbeatResponse(message); break;
            case MessageKind.RequestVoteResponse or MessageKind.RequestPreVoteResponse: OnVoteResponse(message); break;
            case MessageKind.TimeoutNow: OnTimeoutNow(message); break;
            case MessageKind.ReadIndex: OnReadIndex(message); break;
            case MessageKind.ReadIndexResponse: Replica.Reads.OnResponse(message); break;
            default: break;
        }
    }

    protected abstract void OnLeaderMessage(RaftMessage message);
    protected virtual void OnAppendEntriesResponse(RaftMessage message) { }
    protected virtual void OnHeartbeatResponse(RaftMessage message) { }
    protected virtual void OnVoteResponse(RaftMessage message) { }
    protected virtual void OnTimeoutNow(RaftMessage message) { }

    /// <summary>Rejects the request by default, because only a leader can provide a read index.</summary>
    protected virtual void OnReadIndex(RaftMessage message) => Replica.Outbox.Send(new RaftMessage
    {
        Kind = MessageKind.ReadIndexResponse,
        From = Replica.Self,
        To = message.From,
        Term = Replica.Term,
        Round = message.Round,
        Reject = true,
    });

    /// <summary>
    /// Starts an election. A candidate votes for itself, so the election is postponed while the replica's promise not
    /// to vote is in effect.
    /// </summary>
    public virtual void Campaign()
    {
        if (!Replica.MayCampaign) return;
        if (Replica.Configuration.IsSoleVoter(Replica.Self)) Replica.BecomeCandidate(CampaignKind.Timeout);
        else if (Replica.Now < Replica.Voter.NotBefore) Replica.CampaignNotBefore(Replica.Voter.NotBefore);
        else if (Replica.IsDiskStalled) Replica.ResetElectionTimer();
        else Replica.BecomePreCandidate();
    }
}

internal enum CampaignKind
{
    Timeout,
    /// <summary>The leader requested the election with a TimeoutNow message.</summary>
    Transfer,
}
