using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;
using KeyValue = KvStore.StateMachine.Protos.Commands.KeyValue;

namespace KvStore.Node.SnapshotReads;

/// <summary>
/// One attempt of <see cref="ConsistentReads"/> to read keys of several ranges. It reads each range at one revision,
/// and records what it has read. Only one call may run at a time, and each throws <see cref="NodeException"/>.
/// </summary>
/// <param name="reads">Reads a single range.</param>
/// <param name="map">The map that assigns the keys to ranges.</param>
/// <param name="snapshot">The revisions to read, or null to read each range at its revision at the first read.</param>
/// <param name="deadline">The time by which all groups must have answered.</param>
internal sealed class ReadAttempt(KeyReads reads, ClusterMap map, SnapshotRevisions? snapshot, MonotonicTime deadline)
{
    /// <summary>The bounds of one request of a count, which keep a leader busy for a few milliseconds.</summary>
    private const int CountedKeysMax = 20_000, CountedBytesMax = 2 << 20;

    /// <summary>The size of the values that each range may return, however many ranges share a get.</summary>
    private const int RangeBytesMin = 64 << 10;

    /// <summary>A range that was merged after the snapshot has one of the snapshot's revisions per source.</summary>
    private readonly Dictionary<(RangeId Range, Revision? Pinned), RangeReadSet> _ranges = [];

    /// <summary>The revisions that the attempt reads, or null if it reads the ranges as they are.</summary>
    public SnapshotRevisions? Snapshot => snapshot;

    public IEnumerable<RangeReadSet> ReadSets => _ranges.Values;

    /// <summary>Reads the first keys of a non-empty interval, as far as they lie in one range.</summary>
    public async Task<ScannedKeys> ScanAsync(KeyspaceId keyspace, KeyBounds keys, ScanOrder order, int limit,
        int bytesMax)
    {
        var read = new KeyRead
        {
            Descending = order == ScanOrder.Descending, Limit = (uint)limit, BytesMax = (uint)bytesMax,
        };
        return (await ScanAsync(keyspace, keys, read)).Keys;
    }

    public async Task<long> CountAsync(KeyspaceId keyspace, KeyBounds keys)
    {
        var total = 0L;
        for (KeyBounds? rest = keys; rest is { IsEmpty: false } next;)
        {
            var read = new KeyRead { CountOnly = true, Limit = CountedKeysMax, BytesMax = CountedBytesMax };
            var (scanned, count) = await ScanAsync(keyspace, next, read);
            (total, rest) = (total + count, scanned.Rest);
        }
        return total;
    }

    /// <summary>Reads the first of some keys, until their values have about the given size.</summary>
    /// <returns>A value for at least the first key. It is null if the key does not exist.</returns>
    public async Task<List<KeyValue?>> GetAsync(KeyspaceId keyspace, IReadOnlyList<byte[]> keys, int bytesMax)
    {
        var values = new KeyValue?[keys.Count];
        var parts = Enumerable.Range(0, keys.Count)
            .GroupBy(i => (Resolve(keyspace, keys[i]).Id, Pinned: snapshot?.PartAt(keyspace, keys[i]).Revision));
        await Task.WhenAll(parts.Select(part => ReadRangeAsync(map.Find(part.Key.Id)!, part.Key.Pinned, [.. part])));
        return [.. values.TakeWhile(value => value is not null).Select(value => value!.Key.IsEmpty ? null : value)];

        async Task ReadRangeAsync(RangeDescriptor range, Revision? pinned, List<int> places)
        {
            var (result, readSet) = await ReadAsync(range, pinned, new KeyRead
            {
                Keys = { places.Select(i => UnsafeByteOperations.UnsafeWrap(keys[i])) }, MayBeEmpty = places[0] > 0,
                BytesMax = (uint)Math.Max((long)bytesMax * places.Count / keys.Count, RangeBytesMin),
            });
            foreach (var (i, value) in places.Zip(result.Values))
            {
                values[i] = value;
                readSet.Add(KeyBounds.Single(keys[i]));
            }
        }
    }

    private async Task<(ScannedKeys Keys, uint Count)> ScanAsync(KeyspaceId keyspace, KeyBounds keys, KeyRead read)
    {
        var range = !read.Descending ? Resolve(keyspace, keys.Start.Span)
            : map.Ranges.LastOrDefault(each => each.Keyspace == keyspace && each.Keys.Overlaps(keys)) ?? throw Gone();
        var part = snapshot?.FirstPartOf(keyspace, keys, read.Descending ? ScanOrder.Descending : ScanOrder.Ascending);
        var covered = keys.Within(range.Keys).Within(part?.Keys ?? default);
        read.Interval = SnapshotMessages.IntervalOf(covered);
        var (result, readSet) = await ReadAsync(range, part?.Revision, read);
        if (result is { More: true, Values: [.., var last] })
            covered = read.Descending
                ? covered with { Start = last.Key.Memory } : covered with { End = KeyBounds.Single(last.Key.Span).End };
        readSet.Add(covered);
        KeyBounds? rest = covered.Covers(keys) ? null
            : read.Descending ? keys with { End = covered.Start } : keys with { Start = covered.End };
        return (new ScannedKeys(result.Values, covered, rest), result.Count);
    }

    /// <summary>Reads a range. Reads of different ranges may run at the same time.</summary>
    private async Task<(KeyReadResult, RangeReadSet)> ReadAsync(RangeDescriptor range, Revision? pinned, KeyRead read)
    {
        RangeReadSet? readSet;
        lock (_ranges) readSet = _ranges.GetValueOrDefault((range.Id, pinned));
        read.Route = SnapshotMessages.RouteOf(range);
        if ((readSet?.Revision ?? pinned) is { } at) read.Revision = at.Value;
        var result = await reads.ReadAsync(range.Group, read, deadline);
        readSet ??= new RangeReadSet(range, new Revision(result.Revision));
        lock (_ranges) _ranges[(range.Id, pinned)] = readSet;
        return (result, readSet);
    }

    private RangeDescriptor Resolve(KeyspaceId keyspace, ReadOnlySpan<byte> key) =>
        map.Resolve(keyspace, key) ?? throw Gone();

    private static NodeException Gone() =>
        new(new NodeError(NodeErrorCode.Unavailable, "the keyspace or index was dropped during the read; try again"));
}
