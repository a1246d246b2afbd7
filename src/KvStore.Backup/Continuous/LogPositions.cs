using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Continuous;

/// <summary>Maps the saved positions of a log to the new ranges after a split or a merge.</summary>
internal static class LogPositions
{
    public static LogRange Unwritten(KvRangePlace place, KeyspaceSet? keyspaces) =>
        new(place.Id, place.Keyspace, 0, 0, 0)
        {
            Keys = RangeBounds.Of(place), KeyspaceId = keyspaces?.IdOf(place.Keyspace) ?? 0,
        };

    /// <summary>Returns the position of each range, or null if the ranges cannot continue the log.</summary>
    /// <exception cref="KvUnavailableException">The ranges come from an older map than the positions.</exception>
    public static List<LogRange>? Continue(List<LogRange> saved, List<KvRangePlace> places, KeyspaceSet? keyspaces)
    {
        var ranges = places.ConvertAll(place => Unwritten(place, keyspaces));
        if (!RangeLayouts.AreComparable(ranges, saved)) return null;
        return [.. RangeLayouts.Overlaps(ranges, saved).GroupBy(pair => pair.One, pair => pair.Other).Select(Inherit)];
    }

    /// <summary>
    /// Derives the log position of a range from the saved ranges that it overlaps. Their saved revisions are normally
    /// equal, because the cluster merges ranges only if their retention holds are at the same revision. If they differ,
    /// the log has lost data. The lower revision is then used, so that the cluster reports the missing history.
    /// </summary>
    private static LogRange Inherit(IGrouping<LogRange, LogRange> sources) =>
        sources.Any(source => source.Range > sources.Key.Range)
            ? throw new KvUnavailableException($"a node's cluster map still has range {sources.Key.Range}")
            {
                IsRangeReplaced = true,
            }
            : sources.Key with
            {
                After = sources.Min(source => source.Through), Through = sources.Min(source => source.Through),
                Second = sources.Min(source => source.Second),
                LatestSecond = sources.Max(source =>
                    sources.Count() > 1 ? Math.Max(source.Second, source.LatestSecond) : source.LatestSecond),
                TransactionSecond = sources.Max(source => source.TransactionSecond),
            };
}
