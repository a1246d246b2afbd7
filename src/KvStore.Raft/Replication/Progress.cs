namespace KvStore.Raft.Replication;

internal enum ProgressState
{
    /// <summary>The leader does not know how far the logs match, so it sends one append at a time.</summary>
    Probe,
    /// <summary>The logs are known to match up to Match, so the leader pipelines its appends.</summary>
    Replicate,
    /// <summary>
    /// The follower needs a Raft snapshot. The leader sends no entries until the host reports the result of the
    /// snapshot transfer.
    /// </summary>
    Snapshot,
}

/// <summary>
/// The leader's replication state for one member, which may be the leader itself (nextIndex and matchIndex in figure 2
/// of the Raft paper).
/// </summary>
internal sealed class Progress(ReplicaId replica, LogIndex next, MonotonicTime now)
{
    public ReplicaId Replica { get; } = replica;

    /// <summary>
    /// The index up to which the replica has durably stored the leader's log. It never decreases in a term.
    /// </summary>
    public LogIndex Match { get; private set; }

    /// <summary>The index of the next entry to send, which is always greater than <see cref="Match"/>.</summary>
    public LogIndex Next { get; private set; } = next;

    public ProgressState State { get; private set; } = ProgressState.Probe;

    /// <summary>The replica's own limit on the unacknowledged entries that are sent to it.</summary>
    public long InFlightBytesMax { get; set; } = long.MaxValue;

    /// <summary>
    /// In the Probe state, whether the leader must wait for an append or heartbeat response before it probes again.
    /// </summary>
    public bool IsProbing { get; set; }

    /// <summary>
    /// In the Replicate state, whether the leader should send an empty append to check for lost entries. It is set when
    /// the replica answers a heartbeat while entries are still unacknowledged.
    /// </summary>
    public bool NeedsCheck { get; set; }

    /// <summary>
    /// The highest commit index that was sent to the replica and that the replica can use immediately. It is only a
    /// hint: if the message is lost, the next heartbeat repeats the commit index.
    /// </summary>
    public LogIndex CommitSent { get; set; }

    /// <summary>
    /// Whether a read on the replica is waiting for the commit index, which the next flush must then send.
    /// </summary>
    public bool AwaitsCommit { get; set; }

    /// <summary>
    /// The time of the replica's last response in this term. Initially, the time at which tracking started.
    /// </summary>
    public MonotonicTime Contact { get; set; } = now;

    /// <summary>The newest heartbeat round that the replica answered.</summary>
    public ulong Round { get; private set; }

    /// <summary>The time at which <see cref="Round"/> was sent, on the leader's clock.</summary>
    public MonotonicTime RoundSent { get; private set; } = new(long.MinValue / 2);

    /// <summary>The promise in the replica's last heartbeat response.</summary>
    public VoterPromise Promise { get; set; }

    /// <summary>
    /// The time on the leader's clock before which the replica certainly grants no vote. It never decreases, because
    /// the replica keeps a promise even if it restarts with a shorter one.
    /// </summary>
    public MonotonicTime LeaseUntil { get; private set; } = new(long.MinValue / 2);

    public InFlightAppends InFlight { get; } = new();

    public void BecomeProbe()
    {
        Next = Match.Next;
        Enter(ProgressState.Probe);
    }

    public void BecomeSnapshot() => Enter(ProgressState.Snapshot);

    /// <summary>
    /// Records that the replica received a snapshot that ends at <paramref name="index"/>, or that the transfer failed
    /// (index 0). Probing resumes only after the replica's next response, so that failures cause no busy loop.
    /// </summary>
    public void SnapshotEnded(LogIndex index)
    {
        Enter(ProgressState.Probe);
        Next = LogIndex.Max(Match, index).Next;
        IsProbing = true;
    }

    private void Enter(ProgressState state)
    {
        State = state;
        IsProbing = false;
        NeedsCheck = false;
        InFlight.Clear();
    }

    /// <summary>
    /// Records that the replica's log matches up to <paramref name="index"/>. Returns true if <see cref="Match"/>
    /// advanced.
    /// </summary>
    public bool Accepted(LogIndex index, LogIndex logFirst)
    {
        var news = index > Match;
        if (news) Match = index;
        Next = LogIndex.Max(Next, index.Next);
        IsProbing = false;
        InFlight.Acknowledge(index);
        if (State == ProgressState.Probe || (State == ProgressState.Snapshot && Match.Next >= logFirst))
        {
            Next = Match.Next;
            Enter(ProgressState.Replicate);
        }
        return news;
    }

    /// <summary>
    /// Records that the replica rejected an append because its log does not match at <paramref name="refused"/>, the
    /// index before the appended entries. Returns false if the rejection is stale.
    /// </summary>
    public bool Refused(LogIndex refused, LogIndex agreesAtMost)
    {
        if (State == ProgressState.Replicate)
        {
            if (refused <= Match) return false;
            BecomeProbe();
            return true;
        }
        if (State != ProgressState.Probe || Next.Previous != refused) return false;
        Next = LogIndex.Max(LogIndex.Min(refused, agreesAtMost.Next), Match.Next);
        IsProbing = false;
        return true;
    }

    public void Sent(LogIndex last, long bytes)
    {
        if (State == ProgressState.Replicate)
        {
            Next = last.Next;
            InFlight.Add(last, bytes);
        }
        else IsProbing = true;
    }

    public void AnsweredRound(ulong round, MonotonicTime sent)
    {
        if (round <= Round) return;
        Round = round;
        RoundSent = sent;
    }

    public void ExtendLease(MonotonicTime until)
    {
        if (until > LeaseUntil) LeaseUntil = until;
    }

    /// <summary>
    /// Updates the leader's own progress with its persisted index, its newest round and the current time.
    /// </summary>
    public void SetOwn(LogIndex persisted, ulong round, MonotonicTime now)
    {
        Match = persisted;
        Next = persisted.Next;
        Round = round;
        RoundSent = now;
        Contact = now;
    }
}
