using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// How far the others have acknowledged a leader's log, read from their answers: decides how much log is kept, who is a
/// good next leader, and whom a commit needs.
/// </summary>
internal sealed class FollowerProgress
{
    private readonly SortedDictionary<ReplicaId, LogIndex> _matched = [];
    /// <summary>Who has said that its disk is nearly full, when it last did.</summary>
    private readonly SortedDictionary<ReplicaId, MonotonicTime> _nearlyFull = [];

    /// <summary>When a member last answered a heartbeat of this leader.</summary>
    private readonly SortedDictionary<ReplicaId, MonotonicTime> _heard = [];

    private readonly Dictionary<ReplicaId, uint> _led = [];

    /// <summary>When this replica began to lead.</summary>
    private MonotonicTime _since;

    public void Clear(MonotonicTime now)
    {
        _since = now;
        _matched.Clear();
        _heard.Clear();
    }

    public void ObserveHeartbeat(RaftMessage message, Term term, uint groupsLed, MonotonicTime now)
    {
        if (message.Kind != MessageKind.HeartbeatResponse || message.Term != term) return;
        _heard[message.From] = now;
        _led[message.From] = groupsLed;
    }

    /// <summary>Whether the replica has answered a heartbeat within that time.</summary>
    public bool IsHeard(ReplicaId replica, MonotonicTime now, TimeSpan within) =>
        _heard.TryGetValue(replica, out var heard) && now - heard < within;

    /// <summary>How many groups the replica's node leads, as it last said.</summary>
    public uint LedByNodeOf(ReplicaId replica) => _led.GetValueOrDefault(replica);

    /// <summary>For how long this replica has led.</summary>
    public TimeSpan LeadsFor(MonotonicTime now) => now - _since;

    /// <summary>For how long the replica has answered no heartbeat; at most as long as this one leads.</summary>
    public TimeSpan SilenceOf(ReplicaId replica, MonotonicTime now) =>
        now - (_heard.TryGetValue(replica, out var heard) ? heard : _since);

    public void Observe(RaftMessage message, Term term)
    {
        if (message.Kind != MessageKind.AppendEntriesResponse || message.Reject || message.Term != term) return;
        if (!_matched.TryGetValue(message.From, out var known) || known < message.Index)
            _matched[message.From] = message.Index;
    }

    /// <summary>A word of another member on its disk.</summary>
    public void ObserveDisk(ReplicaId from, bool isNearlyFull, MonotonicTime now)
    {
        if (isNearlyFull) _nearlyFull[from] = now;
        else if (_nearlyFull.Count > 0) _nearlyFull.Remove(from);
    }

    /// <summary>
    /// A voter whose disk is nearly full; none when there is no such voter. What is written does not reach one that is
    /// not heard of for <paramref name="silence"/>.
    /// </summary>
    public ReplicaId NearlyFull(Configuration configuration, MonotonicTime now, TimeSpan silence)
    {
        if (_nearlyFull.Count == 0) return ReplicaId.None;
        foreach (var (member, said) in _nearlyFull)
            if (now - said < silence && configuration.IsVoter(member)) return member;
        return ReplicaId.None;
    }

    /// <summary>What every other member has; 0 when one has not answered yet.</summary>
    public LogIndex Slowest(Configuration configuration, ReplicaId self)
    {
        var others = configuration.Members().Where(member => member != self).ToArray();
        return others.Length == 0 ? new LogIndex(ulong.MaxValue) : others.Min(Of);
    }

    /// <summary>The other voter with the longest log; the lowest id among equals.</summary>
    public ReplicaId Furthest(Configuration configuration, ReplicaId self) =>
        configuration.Voters.Where(voter => voter != self).OrderByDescending(Of).ThenBy(voter => voter).First();

    /// <summary>What it has acknowledged in this term; 0 before its first answer.</summary>
    public LogIndex Of(ReplicaId replica) => _matched.TryGetValue(replica, out var index) ? index : LogIndex.None;
}
