namespace KvStore.Raft;

/// <summary>
/// Answers vote and pre-vote requests in every role (Raft paper §5.2 and §5.4.1, dissertation §4.2.3 and §9.6).
/// </summary>
internal sealed class Voter(Replica replica)
{
    /// <summary>
    /// The time before which this replica grants no vote or pre-vote, except in a leadership transfer. The leader lease
    /// relies on this promise. It lasts for the minimum election timeout after the last message from a leader. It also
    /// applies after the replica starts, because the replica may have made a promise before a restart.
    /// </summary>
    public MonotonicTime NotBefore { get; private set; } = replica.Now + replica.Options.ElectionTimeoutMin;

    /// <summary>The promise that this replica reports in its heartbeat responses.</summary>
    public VoterPromise Reported { get; } = VoterPromise.Of(replica.Options);

    public void Promise() => PromiseUntil(replica.Now + replica.Options.ElectionTimeoutMin);

    public void PromiseUntil(MonotonicTime time)
    {
        if (time > NotBefore) NotBefore = time;
    }

    /// <summary>
    /// Whether the request is rejected regardless of its term, because a leader was active recently (leader
    /// stickiness).
    /// </summary>
    public bool Refuses(RaftMessage request) =>
        !request.Transfer && (replica.Now < NotBefore || replica.Now < replica.Role.PromisedUntil);

    public void AnswerPreVote(RaftMessage request)
    {
        var grants = !Refuses(request) && replica.Log.IsUpToDate(request.Index, request.LogTerm)
            && (request.Term > replica.Term || (request.Term == replica.Term && IsFree(request.From)))
            && !replica.Role.HasPriorityOver(request);
        // A grant carries the term that the candidate requested. A rejection carries our term, so that a candidate with
        // a stale term learns the current one.
        replica.Outbox.Send(new RaftMessage
        {
            Kind = MessageKind.RequestPreVoteResponse,
            From = replica.Self,
            To = request.From,
            Term = grants ? request.Term : replica.Term,
            Reject = !grants,
        });
        if (grants) replica.Role.OnPreVoteGranted();
    }

    public void AnswerVote(RaftMessage request)
    {
        var grants = !Refuses(request) && request.Term == replica.Term && IsFree(request.From)
            && replica.Log.IsUpToDate(request.Index, request.LogTerm);
        if (grants) replica.GiveVote(request.From);
        var answer = new RaftMessage
        {
            Kind = MessageKind.RequestVoteResponse, From = replica.Self, To = request.From, Term = replica.Term,
            Reject = !grants,
        };
        if (grants) replica.Outbox.SendAfterSync(answer);
        else replica.Outbox.Send(answer);
    }

    private bool IsFree(ReplicaId candidate) =>
        replica.Vote == candidate || (replica.Vote == ReplicaId.None && replica.Leader == ReplicaId.None);
}
