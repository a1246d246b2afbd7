using KvStore.Client.Transactions;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>What one attempt has read from the cluster. Not thread-safe.</summary>
/// <remarks>
/// The commit requires that every read would return the same result again, so the transaction is equivalent to one that
/// ran entirely at its commit. For a key, the revision of its last write proves that, even after compaction. For an
/// interval, only <c>unchanged_since</c> also detects deleted keys.
/// </remarks>
internal sealed class ReadSet
{
    private readonly Dictionary<KvBytes, KvEntry?> _keys = [];
    private readonly List<ScannedInterval> _intervals = [];

    /// <summary>All keys and intervals that the attempt has read.</summary>
    public IEnumerable<KvRange> Footprint =>
        _keys.Keys.Select(KvRange.Single).Concat(_intervals.Select(each => each.Interval));

    public bool TryFind(KvBytes key, out KvEntry? entry) => _keys.TryGetValue(key, out entry);

    /// <summary>Records a get. The first result for a key stands, so that reads are repeatable.</summary>
    public void Add(KvBytes key, KvEntry? entry) => _keys.TryAdd(key, entry);

    /// <summary>Records that a scan has read an interval, which adjoins or overlaps what it read last.</summary>
    /// <returns>The record to pass as <paramref name="last"/> when the scan has read more.</returns>
    public ScannedInterval Add(ScannedInterval? last, ResponseHeader header, KvRange interval, KvScanOrder order)
    {
        if (last is not null && last.RangeId == header.RangeId && last.Revision == header.Revision)
        {
            last.Interval = order == KvScanOrder.Ascending
                ? last.Interval with { End = interval.End } : last.Interval with { Start = interval.Start };
            return last;
        }
        var added = new ScannedInterval(header.RangeId, header.Revision, interval);
        _intervals.Add(added);
        return added;
    }

    public IEnumerable<KvCompare> ToConditions() =>
        _keys.Select(read => KvCompare.ModRevision(read.Key).EqualTo(read.Value?.ModRevision ?? 0))
            .Concat(_intervals.Select(read => KvCompare.UnchangedSince(read.Interval, read.Revision)));
}
