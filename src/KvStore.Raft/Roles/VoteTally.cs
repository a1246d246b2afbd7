using KvStore.Raft.Replication;

namespace KvStore.Raft.Roles;

/// <summary>Counts the votes of one election, once per replica, for both halves of a joint configuration.</summary>
internal sealed class VoteTally(Configuration configuration)
{
    private readonly Dictionary<ReplicaId, bool> _answers = [];

    /// <summary>
    /// Records a response. A granted vote is final, but a refusal is replaced if the replica later grants its vote.
    /// </summary>
    public void Record(ReplicaId replica, bool granted) => _answers[replica] = granted || HasGranted(replica);

    public bool HasGranted(ReplicaId replica) => _answers.GetValueOrDefault(replica);

    public VoteOutcome Outcome => Quorum.Joint(Of(configuration.Voters), Of(configuration.Outgoing));

    private VoteOutcome Of(IReadOnlyList<ReplicaId> voters)
    {
        int granted = 0, refused = 0;
        foreach (var voter in voters)
        {
            if (!_answers.TryGetValue(voter, out var answer)) continue;
            if (answer) granted++;
            else refused++;
        }
        return Quorum.Votes(voters.Count, granted, refused);
    }
}
