namespace KvStore.Raft.Replication;

/// <summary>
/// Tracks a leadership transfer in progress (Raft dissertation §3.10), and whether a transfer has disabled the leader
/// lease for this term.
/// </summary>
internal sealed class LeadershipTransfer
{
    public ReplicaId Target { get; private set; }
    public MonotonicTime Until { get; private set; }

    /// <summary>
    /// Whether TimeoutNow was sent in this term. The target may then win an election at any later time, even if the
    /// followers have recently heard from this leader, so the lease stays disabled for the rest of the term.
    /// </summary>
    public bool LeaseGivenUp { get; private set; }

    public bool IsActive => Target != ReplicaId.None;

    public void Start(ReplicaId target, MonotonicTime until) => (Target, Until) = (target, until);

    public void Abort() => Target = ReplicaId.None;

    public void GiveUpLease() => LeaseGivenUp = true;
}
