using KvStore.Raft.Replication;

namespace KvStore.Raft.Roles;

/// <summary>The base class of the pre-candidate and candidate roles, which request votes and count them.</summary>
internal abstract class CandidateBase(Replica replica) : Role(replica)
{
    private readonly VoteTally _ballot = new(replica.Configuration);
    private MonotonicTime _askAgain = replica.Now + replica.Options.HeartbeatInterval;

    /// <summary>
    /// Requests a vote from every voter that has not granted one. Later calls retry (Raft paper §5.1), because a
    /// response may have been lost, or a voter may have refused after recently hearing from a leader.
    /// </summary>
    protected virtual void AskAll()
    {
        foreach (var member in Replica.Configuration.Members())
            if (member != Replica.Self && Replica.Configuration.IsVoter(member) && !_ballot.HasGranted(member))
                Ask(member);
    }

    protected abstract void Ask(ReplicaId voter);

    protected RaftMessage Request(MessageKind kind, ReplicaId voter, Term term, bool transfer) =>
        new()
        {
            Kind = kind, From = Replica.Self, To = voter, Term = term, Index = Log.Last, LogTerm = Log.LastTerm,
            Transfer = transfer,
        };

    protected void Count(ReplicaId replica, bool granted)
    {
        _ballot.Record(replica, granted);
        switch (_ballot.Outcome)
        {
            case VoteOutcome.Won: OnWon(); break;
            case VoteOutcome.Lost: Replica.BecomeFollower(Replica.Term, ReplicaId.None); break;
            default: break;
        }
    }

    protected abstract void OnWon();

    public override void Tick()
    {
        if (Replica.Now >= Replica.ElectionDue) Campaign();
        else if (Replica.Now >= _askAgain)
        {
            _askAgain = Replica.Now + Replica.NextVoteRetryDelay();
            AskAll();
        }
    }

    /// <summary>Becomes a follower, because another replica has won the election for this term.</summary>
    protected override void OnLeaderMessage(RaftMessage message)
    {
        Replica.BecomeFollower(Replica.Term, message.From);
        Replica.Role.Step(message);
    }
}
