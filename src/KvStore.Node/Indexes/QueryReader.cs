using Google.Protobuf;
using KvStore.Node.SnapshotReads;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.Storage.Engine;
using Compare = KvStore.StateMachine.Protos.Commands.Compare;
using KeyValue = KvStore.StateMachine.Protos.Commands.KeyValue;

namespace KvStore.Node.Indexes;

/// <summary>Reads the result of one query or count. It can be used for any number of attempts.</summary>
internal sealed class QueryReader
{
    /// <summary>A page ends when it has skipped this many entries, which bounds its time and its conditions.</summary>
    private const int SkippedMax = 1000;

    private readonly IndexDescriptor _index;
    private readonly IndexQuery _query;
    private readonly EntrySelection _selection;
    private readonly BufferedRecords _buffered;

    /// <exception cref="NodeException">The query is invalid.</exception>
    public QueryReader(IndexDescriptor index, IndexQuery query)
    {
        (_index, _query, _selection) = (index, query, EntrySelection.Of(index.Definition, query.Filter));
        _buffered = new BufferedRecords(index.Schema, _selection, query);
    }

    public bool IsLookup => _selection.IsLookup;

    /// <summary>The keys that a page may read.</summary>
    public SnapshotScope PageScope =>
        new([Keyspace, _index.Id], [KeyBounds.Prefix(RecordPrefix)]) { Entries = _selection.Keys };

    /// <summary>The keys that a count may read.</summary>
    public SnapshotScope CountScope => CountsEntries ? PageScope with { Keyspaces = [_index.Id] } : PageScope;

    private ReadOnlySpan<byte> RecordPrefix => _index.Schema.RecordPrefixOf(_selection.Keys).Span;

    private bool CountsEntries => !_selection.MayRepeatRecords && _buffered.IsEmpty;

    private bool IsAscending => _query.Order == ScanOrder.Ascending;

    private KeyspaceId Keyspace => new(_index.Definition.KeyspaceId);

    public async Task<IndexPage> ReadPageAsync(ReadAttempt attempt)
    {
        var page = await ReadRecordsAsync(attempt, _query.Position, Math.Min(_query.Limit, IndexQuery.LimitMax));
        return page with
        {
            Conditions = [.. ConditionsOnEntries(attempt), .. page.Conditions], Snapshot = attempt.Snapshot,
        };
    }

    /// <summary>Counts the records. The entries determine the count, so no record needs a condition.</summary>
    public async Task<IndexPage> CountAsync(ReadAttempt attempt)
    {
        var count = CountsEntries ? await attempt.CountAsync(_index.Id, _selection.Keys) : await CountRecordsAsync();
        return new IndexPage([], count, Next: default, [.. ConditionsOnEntries(attempt)]);

        async Task<long> CountRecordsAsync()
        {
            var (total, position) = (0L, ReadOnlyMemory<byte>.Empty);
            do
            {
                var page = await ReadRecordsAsync(attempt, position, IndexQuery.LimitMax);
                (total, position) = (total + page.Count, page.Next);
            }
            while (!position.IsEmpty);
            return total;
        }
    }

    /// <param name="attempt">Reads the keys.</param>
    /// <param name="position">The start of the remaining entries, or their exclusive end in descending order.</param>
    /// <param name="limit">The maximum number of records.</param>
    private async Task<IndexPage> ReadRecordsAsync(ReadAttempt attempt, ReadOnlyMemory<byte> position, int limit)
    {
        var (records, conditions, bytes, hasStaleEntry) = (new List<KeyValue>(), new List<Compare>(), 0, false);
        KeyBounds? rest = _selection.Keys.Within(IsAscending ? new(position, default) : new(default, position));
        for (var examined = 0; rest is { IsEmpty: false } keys;)
        {
            // An entry is skipped if its record is returned at another entry, or if the transaction has written it.
            // Reading as many more as were skipped keeps the number of reads small, whatever the limit is.
            var skipped = Math.Max(examined - records.Count, 0);
            if (IsFull() || skipped >= SkippedMax) return PageBefore(IsAscending ? keys.Start : keys.End);
            var wanted = Math.Min(limit - records.Count + skipped, IndexQuery.LimitMax);
            var scanned = await ReadEntriesAsync(attempt, keys, wanted, _query.BytesMax - bytes);
            examined += scanned.Values.Count;
            var candidates = CandidatesOf(scanned);
            var stored = new Queue<KeyValue?>(await attempt.GetAsync(Keyspace,
                [.. candidates.Select(each => each.StoredKey).OfType<byte[]>()], _query.BytesMax - bytes));
            foreach (var (entry, storedKey) in candidates)
            {
                if (IsFull() || (storedKey is not null && stored.Count == 0))
                    return PageBefore(IsAscending ? entry : KeyBounds.Single(entry).End);
                var record = storedKey is null ? _buffered.Selected[entry] : stored.Dequeue();
                bytes += entry.Length + (record?.CalculateSize() ?? 0);
                if (storedKey is null || IsReturnedAt(entry, storedKey, record)) records.Add(record!);
            }
            rest = scanned.Rest;
        }
        return PageBefore(default);

        bool IsFull() => records.Count == limit || bytes >= _query.BytesMax;

        IndexPage PageBefore(ReadOnlyMemory<byte> next) =>
            new(records, records.Count, next, conditions) { HasStaleEntry = hasStaleEntry };

        bool IsReturnedAt(byte[] entry, byte[] key, KeyValue? record)
        {
            // A record that is skipped here needs a condition too, because a write can remove its earlier entry.
            if (_query.Transaction is not null)
                conditions.Add(
                    new Compare { Key = UnsafeByteOperations.UnsafeWrap(key), ModRevision = record?.ModRevision ?? 0 });
            var entries = _index.Schema.EntriesOf(record);
            hasStaleEntry |= entries.BinarySearch(entry, ByteOrder.Instance) < 0;
            return _selection.FirstOf(entries, _query.Order) is { } first && first.AsSpan().SequenceEqual(entry);
        }
    }

    private async Task<ScannedKeys> ReadEntriesAsync(ReadAttempt attempt, KeyBounds keys, int limit, int bytesMax)
    {
        if (!IsLookup) return await attempt.ScanAsync(_index.Id, keys, _query.Order, limit, bytesMax);
        var found = await attempt.GetAsync(_index.Id, [_selection.Keys.Start.ToArray()], bytesMax);
        return new ScannedKeys([.. found.OfType<KeyValue>()], keys, Rest: null);
    }

    /// <summary>
    /// Merges stored entries with those of buffered records, in the order of the query. A buffered record has no stored
    /// key. If it has taken a unique value, it hides the stored record with that value.
    /// </summary>
    private List<(byte[] Entry, byte[]? StoredKey)> CandidatesOf(ScannedKeys scanned)
    {
        List<(byte[] Entry, byte[]? StoredKey)> candidates =
            [.. scanned.Values.Select(entry => (entry.Key.ToByteArray(), _index.Schema.RecordKeyOf(entry.Value.Span)))];
        if (_buffered.IsEmpty) return candidates;
        candidates.RemoveAll(each => _buffered.Overrides(each.StoredKey) || _buffered.Selected.ContainsKey(each.Entry));
        foreach (var entry in _buffered.Selected.Keys)
            if (scanned.Covered.Contains(entry)) candidates.Add((entry, null));
        var merged = candidates.OrderBy(each => each.Entry, ByteOrder.Instance);
        return [.. IsAscending ? merged : merged.Reverse()];
    }

    private IEnumerable<Compare> ConditionsOnEntries(ReadAttempt attempt)
    {
        if (_query.Transaction is null) return [];
        // Bounds that exclude every value read nothing. They get a condition that always holds, because a commit needs
        // a key by which it is routed.
        var always = new Compare
        {
            Key = ByteString.CopyFrom([.. RecordPrefix, 0]), Version = 0,
            Relation = StateMachine.Protos.Commands.CompareRelation.GreaterOrEqual,
        };
        return attempt.ReadSets.Where(read => read.Range.Keyspace == _index.Id)
            .SelectMany(read => read.Intervals.Select(keys => IndexConditions.Unchanged(_index, keys, read.Revision)))
            .DefaultIfEmpty(always);
    }
}
