using KvStore.Client;

namespace KvStore.Bench.Suite;

/// <summary>Finds the range of a key in a cluster's list of ranges.</summary>
internal static class RangeLookup
{
    public static KvRangeStatus OwnerOf(this IEnumerable<KvRangeStatus> ranges, string keyspace, KvBytes key) =>
        ranges.First(status => status.Range is var (_, _, _, name, (start, end)) && name == keyspace
            && start.Span.SequenceCompareTo(key.Span) <= 0
            && (end.Length == 0 || key.Span.SequenceCompareTo(end.Span) < 0));
}
