namespace KvStore.Raft.Roles;

/// <summary>
/// The role of a replica that runs an election in a new term (Raft paper §5.2). Like any other vote, its own vote
/// counts only once it is durable.
/// </summary>
internal sealed class Candidate(Replica replica, CampaignKind kind) : CandidateBase(replica)
{
    public override RaftRole Kind => RaftRole.Candidate;

    public override void Enter() => AskAll();

    protected override void Ask(ReplicaId voter) =>
        Replica.Outbox.SendAfterSync(
            Request(MessageKind.RequestVote, voter, Replica.Term, transfer: kind == CampaignKind.Transfer));

    public override void Tick()
    {
        // A sole voter ignores the election timeout, because it only waits for its own vote to be synced. On a slow
        // disk, starting a new term would restart that wait.
        if (!Replica.Configuration.IsSoleVoter(Replica.Self)) base.Tick();
    }

    public override void OnHardStatePersisted(HardState state)
    {
        if (state == Replica.HardState) Count(Replica.Self, granted: true);
    }

    protected override void OnVoteResponse(RaftMessage message)
    {
        if (message.Kind == MessageKind.RequestVoteResponse) Count(message.From, !message.Reject);
    }

    protected override void OnWon() => Replica.BecomeLeader();
}
