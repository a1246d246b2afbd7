using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Tracks followers that are receiving a Raft snapshot or the entries after it. The log is retained for them from the
/// snapshot on. Otherwise those entries could be discarded before the snapshot has arrived, and the follower would need
/// one snapshot after another.
/// </summary>
internal sealed class CatchingUpFollowers
{
    /// <summary>A follower has caught up when it has everything that was committed this long ago.</summary>
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(500);
    /// <summary>How long a follower may be unresponsive before the log is no longer retained for it.</summary>
    private static readonly TimeSpan GoneAfter = TimeSpan.FromMinutes(1);

    private readonly SortedDictionary<ReplicaId, CatchUpState> _returns = [];

    /// <param name="Has">The minimum index that the follower has, or will have after installing the snapshot.</param>
    /// <param name="Heard">The time of the follower's last message.</param>
    /// <param name="Committed">The commit index at <paramref name="Noted"/>.</param>
    /// <param name="Noted">The time of the last check. The next one is at least <see cref="Pace"/> later.</param>
    private readonly record struct CatchUpState(LogIndex Has, MonotonicTime Heard, LogIndex Committed,
        MonotonicTime Noted);

    /// <summary>
    /// Starts to retain the log for a follower. If a snapshot transfer that this leader started in an earlier term is
    /// still running, the log remains retained from that snapshot's lower index.
    /// </summary>
    /// <param name="follower">The follower that needs a snapshot.</param>
    /// <param name="applied">The index that the snapshot will at least include.</param>
    /// <param name="now">The current time.</param>
    public void Begin(ReplicaId follower, LogIndex applied, MonotonicTime now) =>
        _returns[follower] =
            new CatchUpState(_returns.TryGetValue(follower, out var known)
                ? LogIndex.Min(known.Has, applied) : applied, now,
                new LogIndex(ulong.MaxValue), now);

    /// <summary>
    /// Records that the follower's snapshot transfer now also includes the writes up to a later index.
    /// </summary>
    public void Raise(ReplicaId follower, LogIndex index)
    {
        if (_returns.TryGetValue(follower, out var known))
            _returns[follower] = known with { Has = LogIndex.Max(known.Has, index) };
    }

    public void End(ReplicaId follower) => _returns.Remove(follower);

    public void Observe(RaftMessage message, Term term, LogIndex commit, MonotonicTime now)
    {
        if (!_returns.TryGetValue(message.From, out var known)) return;
        known = known with { Heard = now };
        if (message.Kind == MessageKind.AppendEntriesResponse && !message.Reject && message.Term == term)
            known = known with { Has = LogIndex.Max(known.Has, message.Index) };
        if (now - known.Noted >= Pace)
        {
            if (known.Has >= known.Committed)
            {
                End(message.From);
                return;
            }
            known = known with { Committed = commit, Noted = now };
        }
        _returns[message.From] = known;
    }

    /// <summary>The index up to which none of these followers needs the log, or null if there are none.</summary>
    public LogIndex? RetentionFloor(MonotonicTime now)
    {
        LogIndex? least = null;
        foreach (var known in _returns.Values)
            if (now - known.Heard < GoneAfter && (least is null || known.Has < least)) least = known.Has;
        return least;
    }
}
