using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Followers that are sent a RaftSnapshot or what comes after it. The log is kept for them from the snapshot on: else
/// it would begin behind the snapshot by the time that one has arrived, and the next one would have to follow, and the
/// next.
/// </summary>
internal sealed class ReturningFollowers
{
    /// <summary>One that keeps up holds now what was committed so long ago.</summary>
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(500);
    /// <summary>For one that is silent for longer no log is kept.</summary>
    private static readonly TimeSpan GoneAfter = TimeSpan.FromMinutes(1);

    private readonly SortedDictionary<ReplicaId, Return> _returns = [];

    /// <param name="Has">What it holds, or will hold with the snapshot, at least.</param>
    /// <param name="Heard">When it last said anything.</param>
    /// <param name="Committed">What was committed at <paramref name="Noted"/>.</param>
    /// <param name="Noted">At least <see cref="Pace"/> before the next look.</param>
    private readonly record struct Return(LogIndex Has, MonotonicTime Heard, LogIndex Committed, MonotonicTime Noted);

    /// <summary>
    /// A snapshot that this leader began to send in an earlier term goes on, and what comes after that one is needed.
    /// </summary>
    /// <param name="follower">Needs a snapshot.</param>
    /// <param name="applied">The snapshot will hold at least this.</param>
    /// <param name="now">The time.</param>
    public void Begin(ReplicaId follower, LogIndex applied, MonotonicTime now) =>
        _returns[follower] =
            new Return(_returns.TryGetValue(follower, out var known) ? LogIndex.Min(known.Has, applied) : applied, now,
                new LogIndex(ulong.MaxValue), now);

    /// <summary>The stream of the snapshot will bring the follower further than it would have.</summary>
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

    /// <summary>Up to where nobody who returns needs the log; null: nobody does.</summary>
    public LogIndex? HeldByAll(MonotonicTime now)
    {
        LogIndex? least = null;
        foreach (var known in _returns.Values)
            if (now - known.Heard < GoneAfter && (least is null || known.Has < least)) least = known.Has;
        return least;
    }
}
