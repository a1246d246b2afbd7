using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Sessions;

/// <summary>Carries client sessions through moves, splits and merges, so that no retry is applied twice.</summary>
internal sealed class SessionTransfer(SessionTable sessions)
{
    /// <summary>
    /// Returns every session that is valid for the range, with its results for that range. Sessions without results are
    /// included, because their clients may have to retry a write whose outcome is unknown.
    /// </summary>
    /// <param name="range">The range.</param>
    /// <param name="part">The part that leaves in a split. Sessions that it cannot need are left out.</param>
    public List<SessionState> Export(HostedRange range, RangeDescriptor? part = null) =>
    [
        .. sessions.All.Where(session => sessions.Find(session.Id, range) == session)
            .Where(session => part is null || session.Keys.MayLieIn(part)).Select(session =>
            session.ToRecord(session.Answers().Where(answer => answer.Range == range.Descriptor.Id))),
    ];

    public void Import(IEnumerable<SessionState> exported, RangeId range)
    {
        foreach (var record in exported.Select(record => record.Clone()))
        {
            record.RangeId = range.Value;
            foreach (var result in record.Results) result.RangeId = range.Value;
            sessions.AddArrived(ClientSession.FromRecord(record));
        }
    }

    /// <summary>Ends the sessions that arrived with a range, after the whole range has left the group.</summary>
    public void Forget(RangeId range) => sessions.EndArrived(range);

    /// <summary>
    /// After a split, assigns a range's sessions to the part that stays in this group. Both parts keep a session whose
    /// <see cref="RoutingKeys"/> are unknown or lie in both.
    /// </summary>
    public void Split(RangeId range, RangeDescriptor kept)
    {
        sessions.EndArrived(range, kept);
        sessions.Rename(range, kept.Id);
    }

    /// <summary>
    /// Merges the sessions of two ranges. A session is valid for the merged range only if it is valid for both ranges.
    /// A named session is always kept, because its absence from a range means that it has not written there.
    /// </summary>
    public void Merge(HostedRange lower, HostedRange upper, HostedRange merged)
    {
        var others = Export(upper).ToDictionary(record => (record.SessionGroup, record.SessionIndex));
        var combined = new List<SessionState>();
        foreach (var record in Export(lower))
        {
            if (others.Remove((record.SessionGroup, record.SessionIndex), out var other))
            {
                if (record.RangeId != 0 || other.RangeId != 0) combined.Add(Combine(record, other));
            }
            else if (IsNamed(record)) combined.Add(record);
        }
        combined.AddRange(others.Values.Where(IsNamed).OrderBy(record => (record.SessionGroup, record.SessionIndex)));
        foreach (var range in (ReadOnlySpan<HostedRange>)[lower, upper])
        {
            sessions.EndArrived(range.Descriptor.Id);
            sessions.Rename(range.Descriptor.Id, merged.Descriptor.Id);
        }
        Import(combined, merged.Descriptor.Id);
    }

    private static bool IsNamed(SessionState record) => (record.SessionGroup & NamedSessions.Marker) != 0;

    private static SessionState Combine(SessionState one, SessionState other)
    {
        var lowest = Math.Max(one.LowestAwaited, other.LowestAwaited);
        var results = one.Results.UnionBy(other.Results, result => result.Sequence);
        return RoutingKeys.Of(one).Union(RoutingKeys.Of(other)).WriteTo(new SessionState
        {
            SessionGroup = one.SessionGroup, SessionIndex = one.SessionIndex, TimeToLiveUs = one.TimeToLiveUs,
            LastUsedUs = Math.Max(one.LastUsedUs, other.LastUsedUs), LowestAwaited = lowest,
            Results = { results.Where(result => result.Sequence >= lowest).OrderBy(result => result.Sequence) },
        });
    }
}
