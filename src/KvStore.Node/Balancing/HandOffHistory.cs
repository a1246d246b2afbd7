using System.Collections.Immutable;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// The hand-offs that have ended within the last hour. Every node collects them from the cluster map, so that a new
/// leader of the meta group knows what its predecessor has done. Immutable.
/// </summary>
internal sealed class HandOffHistory
{
    public static readonly HandOffHistory Empty = new([], null);

    private const int EntriesMax = 4096, DoublingsMax = 6;

    private static readonly TimeSpan Retention = TimeSpan.FromHours(1);

    /// <summary>The ended hand-offs with their end times, oldest first.</summary>
    private readonly ImmutableArray<(HandOff HandOff, MonotonicTime EndedAt)> _entries;

    /// <summary>
    /// The ended hand-offs that the previous cluster map listed, or null if no map has been seen yet.
    /// </summary>
    private readonly IReadOnlyList<HandOff>? _seen;

    private HandOffHistory(ImmutableArray<(HandOff, MonotonicTime)> entries, IReadOnlyList<HandOff>? seen) =>
        (_entries, _seen) = (entries, seen);

    /// <summary>Adds the hand-offs that have ended since the last map.</summary>
    /// <param name="map">The newest map.</param>
    /// <param name="now">The current time.</param>
    /// <param name="unixMilliseconds">The wall-clock time, used to compute the age of hand-offs that ended before this
    /// node started.</param>
    public HandOffHistory With(ClusterMap map, MonotonicTime now, long unixMilliseconds)
    {
        if (ReferenceEquals(map.EndedHandOffs, _seen)) return this;
        var added = map.EndedHandOffs.Where(handOff => _seen?.Any(seen => seen.Id == handOff.Id) != true)
            .Select(handOff => (HandOff: handOff, EndedAt: _seen is null ? now + -AgeOf(handOff) : now));
        return new HandOffHistory(
            [.. _entries.Concat(added).Where(entry => now - entry.EndedAt < Retention).TakeLast(EntriesMax)],
            map.EndedHandOffs);

        TimeSpan AgeOf(HandOff handOff) => TimeSpan.FromMilliseconds(
            Math.Clamp(unixMilliseconds - handOff.UnixTimeMilliseconds, 0, Retention.TotalMilliseconds));
    }

    public bool HasEntriesSince(MonotonicTime time) => _entries.Any(entry => entry.EndedAt >= time);

    /// <summary>Returns the key intervals that have left the group since <paramref name="since"/>.</summary>
    public List<RangeDescriptor> DeparturesFrom(GroupId group, MonotonicTime since) =>
    [
        .. _entries.Where(entry => entry.EndedAt > since && entry.HandOff.SourceGroup == group
            && entry.HandOff is { Phase: HandOffPhase.Committed, IsMerge: false }).Select(entry => entry.HandOff.Moved),
    ];

    /// <summary>The number of aborted hand-offs of the range.</summary>
    public int AbortsOf(RangeId range) =>
        _entries.Count(entry => entry.HandOff.Phase == HandOffPhase.Aborted && entry.HandOff.Source.Id == range);

    /// <summary>
    /// Returns the number of the group's aborted moves since its last successful move, the end of its backoff, and the
    /// cause of the last abort. Aborted merges do not count, because they have copied nothing.
    /// </summary>
    public (int Aborts, MonotonicTime? Until, string Cause) BackoffOf(GroupId group, TimeSpan first)
    {
        var (aborts, last, cause) = (0, default(MonotonicTime), "");
        for (var i = _entries.Length - 1; i >= 0; i--)
        {
            var (handOff, endedAt) = _entries[i];
            if (handOff.IsMerge || (handOff.SourceGroup != group && handOff.TargetGroup != group)) continue;
            if (handOff.Phase == HandOffPhase.Committed) break;
            if (aborts++ == 0) (last, cause) = (endedAt, handOff.AbortReason);
        }
        return (aborts, aborts == 0 ? null : last + first * (1 << Math.Min(aborts - 1, DoublingsMax)), cause);
    }
}
