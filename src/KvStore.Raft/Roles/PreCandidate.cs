namespace KvStore.Raft.Roles;

/// <summary>
/// The role that runs a pre-vote, which checks whether the replica could win an election before it increments its term
/// (Raft dissertation §9.6). This prevents a partitioned replica from disrupting the group.
/// </summary>
internal sealed class PreCandidate(Replica replica) : CandidateBase(replica)
{
    /// <summary>
    /// The time until which this replica claims priority over competing pre-candidates. It is the time by which the
    /// responses to its latest pre-vote requests are expected, and is renewed when it sends new requests.
    /// </summary>
    private MonotonicTime _priorityUntil;

    public override RaftRole Kind => RaftRole.PreCandidate;

    /// <summary>
    /// Breaks a tie between two pre-candidates that have the same log and request the same term: the replica with the
    /// lower id continues. If each granted the other's pre-vote, both would vote for themselves and split the vote.
    /// </summary>
    public override bool HasPriorityOver(RaftMessage rival) =>
        Replica.Now < _priorityUntil && rival.Term == Replica.Term.Next && rival.From > Replica.Self
            && HasSameLog(rival);

    public override void OnPreVoteGranted() => Replica.BecomeFollower(Replica.Term, ReplicaId.None);

    private bool HasSameLog(RaftMessage rival) => rival.LogTerm == Log.LastTerm && rival.Index == Log.Last;

    public override void Enter()
    {
        AskAll();
        Count(Replica.Self, granted: true);
    }

    protected override void AskAll()
    {
        _priorityUntil = Replica.Now + (Replica.Options.HeartbeatInterval / 2);
        base.AskAll();
    }

    protected override void Ask(ReplicaId voter) =>
        Replica.Outbox.Send(Request(MessageKind.RequestPreVote, voter, Replica.Term.Next, transfer: false));

    protected override void OnVoteResponse(RaftMessage message)
    {
        if (message.Kind != MessageKind.RequestPreVoteResponse) return;
        if (!message.Reject && message.Term != Replica.Term.Next) return;
        Count(message.From, !message.Reject);
    }

    protected override void OnWon() => Replica.BecomeCandidate(CampaignKind.Timeout);
}
