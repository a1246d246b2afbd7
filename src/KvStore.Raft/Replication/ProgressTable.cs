namespace KvStore.Raft.Replication;

/// <summary>
/// The leader's replication progress for all members of its newest configuration. It uses arrays, because groups are
/// small and every acknowledgement needs a lookup.
/// </summary>
internal sealed class ProgressTable(ReplicaId self)
{
    private const int StackVotersMax = 32;
    private Progress[] _voters = [];
    private Progress[] _outgoing = [];

    /// <summary>All members but the leader itself, in order of their ids.</summary>
    public Progress[] Others { get; private set; } = [];

    /// <summary>The leader's own progress while it is a voter.</summary>
    public Progress? Own { get; private set; }

    public Progress? Find(ReplicaId replica)
    {
        foreach (var progress in Others)
            if (progress.Replica == replica) return progress;
        return null;
    }

    /// <summary>
    /// Switches to a new configuration. Existing members keep their progress, and new members are probed starting at
    /// <paramref name="next"/>.
    /// </summary>
    public void Configure(Configuration configuration, LogIndex next, MonotonicTime now)
    {
        var members = configuration.Members();
        var all = new Progress[members.Count];
        for (var i = 0; i < all.Length; i++)
            all[i] = (members[i] == self ? Own : Find(members[i])) ?? new Progress(members[i], next, now);
        Own = configuration.IsVoter(self) ? Array.Find(all, p => p.Replica == self) : null;
        Others = Array.FindAll(all, p => p.Replica != self);
        _voters = Select(configuration.Voters, all);
        _outgoing = Select(configuration.Outgoing, all);
    }

    /// <summary>
    /// Returns the highest index that all other members have durably stored, or <paramref name="last"/> if there are no
    /// other members.
    /// </summary>
    public LogIndex LeastMatch(LogIndex last)
    {
        foreach (var progress in Others) last = LogIndex.Min(last, progress.Match);
        return last;
    }

    /// <summary>Returns the highest index that a quorum has durably stored.</summary>
    public LogIndex QuorumMatch() => new((ulong)Math.Min(OfMatch(_voters), OfMatch(_outgoing)));

    /// <summary>Returns the newest heartbeat round that a quorum has acknowledged.</summary>
    public ulong QuorumRound() => (ulong)Math.Min(OfRound(_voters), OfRound(_outgoing));

    /// <summary>Returns the latest time T such that a quorum has acknowledged heartbeats sent at or after T.</summary>
    public MonotonicTime QuorumRoundSent() => new(Math.Min(OfRoundSent(_voters), OfRoundSent(_outgoing)));

    /// <summary>Returns the latest time before which a quorum certainly grants no vote.</summary>
    public MonotonicTime QuorumLeaseUntil() => new(Math.Min(OfLeaseUntil(_voters), OfLeaseUntil(_outgoing)));

    /// <summary>Returns the latest time T such that the leader has heard from a quorum at or after T.</summary>
    public MonotonicTime QuorumContact() => new(Math.Min(OfContact(_voters), OfContact(_outgoing)));

    private static long OfMatch(Progress[] voters)
    {
        Span<long> values = voters.Length <= StackVotersMax ? stackalloc long[voters.Length] : new long[voters.Length];
        for (var i = 0; i < voters.Length; i++) values[i] = (long)voters[i].Match.Value;
        return Quorum.MajorityReaches(values);
    }

    private static long OfRound(Progress[] voters)
    {
        Span<long> values = voters.Length <= StackVotersMax ? stackalloc long[voters.Length] : new long[voters.Length];
        for (var i = 0; i < voters.Length; i++) values[i] = (long)voters[i].Round;
        return Quorum.MajorityReaches(values);
    }

    private static long OfRoundSent(Progress[] voters)
    {
        Span<long> values = voters.Length <= StackVotersMax ? stackalloc long[voters.Length] : new long[voters.Length];
        for (var i = 0; i < voters.Length; i++) values[i] = voters[i].RoundSent.Nanoseconds;
        return Quorum.MajorityReaches(values);
    }

    private static long OfLeaseUntil(Progress[] voters)
    {
        Span<long> values = voters.Length <= StackVotersMax ? stackalloc long[voters.Length] : new long[voters.Length];
        for (var i = 0; i < voters.Length; i++) values[i] = voters[i].LeaseUntil.Nanoseconds;
        return Quorum.MajorityReaches(values);
    }

    private static long OfContact(Progress[] voters)
    {
        Span<long> values = voters.Length <= StackVotersMax ? stackalloc long[voters.Length] : new long[voters.Length];
        for (var i = 0; i < voters.Length; i++) values[i] = voters[i].Contact.Nanoseconds;
        return Quorum.MajorityReaches(values);
    }

    private static Progress[] Select(IReadOnlyList<ReplicaId> ids, Progress[] all)
    {
        var selected = new Progress[ids.Count];
        for (var i = 0; i < selected.Length; i++) selected[i] = Array.Find(all, p => p.Replica == ids[i])!;
        return selected;
    }
}
