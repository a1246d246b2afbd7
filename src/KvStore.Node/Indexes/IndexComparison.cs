using Google.Protobuf;
using KvStore.Node.SnapshotReads;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;
using KeyValue = KvStore.StateMachine.Protos.Commands.KeyValue;

namespace KvStore.Node.Indexes;

/// <summary>
/// Compares one part of an index with its records. All entries are checked first and all records afterwards, so that a
/// repair has freed the unique values of stale entries before it adds the missing ones.
/// </summary>
internal sealed class IndexComparison(IndexSchema schema, ReadAttempt attempt)
{
    /// <summary>The first byte of a position, which is followed by the next key.</summary>
    private const byte InEntries = 0, InRecords = 1;

    private const int KeysMax = 500, BytesMax = IndexQuery.PageBytesMax;

    private readonly List<IndexProblem> _problems = [];

    private KeyspaceId Keyspace => new(schema.Definition.KeyspaceId);

    public Task<VerifyPage> CompareAsync(ReadOnlyMemory<byte> position) => position.Span is [InRecords, ..]
        ? CompareRecordsAsync(schema.Records.Within(new(position[1..], default)))
        : CompareEntriesAsync(DeferredRecords.Exclude(new(position.IsEmpty ? default : position[1..], default)));

    private async Task<VerifyPage> CompareEntriesAsync(KeyBounds keys)
    {
        var (entries, _, rest) = await attempt.ScanAsync(schema.Id, keys, ScanOrder.Ascending, KeysMax, BytesMax);
        var records = await attempt.GetAsync(
            Keyspace, [.. entries.Select(entry => schema.RecordKeyOf(entry.Value.Span))], BytesMax);
        foreach (var (entry, record) in entries.Zip(records))
        {
            if (schema.Derives(record, entry.Key.ToByteArray())) continue;
            var key = ByteString.CopyFrom(schema.RecordKeyOf(entry.Value.Span));
            _problems.Add(new IndexProblem(IndexProblemKind.StaleEntry, key,
                $"the entry {schema.DescribeValues(entry.Key.Span)} names the record {KeyText.Of(key.Span)}, which "
                + (record is null ? "does not exist" : "has other values"))
            {
                Entry = new() { Key = entry.Key, Value = entry.Value },
            });
        }
        byte[] next = NextKey(entries, records.Count, rest) is { } at ? [InEntries, .. at.Span] : [InRecords];
        return new VerifyPage(Records: 0, records.Count, _problems, next);
    }

    private async Task<VerifyPage> CompareRecordsAsync(KeyBounds keys)
    {
        if (keys.IsEmpty) return new VerifyPage(Records: 0, Entries: 0, [], Next: default);
        var (records, _, rest) = await attempt.ScanAsync(Keyspace, keys, ScanOrder.Ascending, KeysMax, BytesMax);
        var (expected, count, otherKeys, leftOut) = (new List<(byte[] Entry, ByteString Key)>(), 0, 0, 0);
        for (; count < records.Count && expected.Count < KeysMax; count++)
        {
            var key = records[count].Key;
            if (schema.Derive(key.Span, records[count].Value.Span, out var entries) is { } refusal)
                _problems.Add(new IndexProblem(IndexProblemKind.InvalidRecord, key,
                    IndexSchema.Explain(refusal, records[count].Value.Span).Message));
            else if (!schema.Covers(key.Span)) otherKeys++;
            else if (entries.Count == 0) leftOut++;
            expected.AddRange(entries.Select(entry => (entry, key)));
        }

        // The size needs no limit, because the number of entries and the size of each have one.
        var stored = await attempt.GetAsync(schema.Id, [.. expected.Select(each => each.Entry)], int.MaxValue);
        foreach (var ((entry, key), found) in expected.Zip(stored))
            if (found is null || !found.Value.Span.SequenceEqual(schema.EntryValueOf(key.Span)))
                _problems.Add(await ExplainAsync(key, entry, found));
        byte[] next = NextKey(records, count, rest) is { } at ? [InRecords, .. at.Span] : [];
        return new VerifyPage(count - otherKeys, Entries: 0, _problems, next) { RecordsLeftOut = leftOut };
    }

    /// <summary>Describes a record that lacks an entry, which may belong to another record.</summary>
    private async Task<IndexProblem> ExplainAsync(ByteString key, byte[] entry, KeyValue? found)
    {
        var (record, values) = (KeyText.Of(key.Span), schema.DescribeValues(entry));
        var other = found is null ? null
            : (await attempt.GetAsync(Keyspace, [schema.RecordKeyOf(found.Value.Span)], BytesMax))[0];
        return !schema.Derives(other, entry)
            ? new IndexProblem(IndexProblemKind.MissingEntry, key, $"the record {record} lacks the entry {values}")
            : new IndexProblem(IndexProblemKind.Duplicate, key,
                $"the records {record} and {KeyText.Of(other!.Key.Span)} both have the values {values}")
            {
                OtherKey = other.Key,
            };
    }

    private static ReadOnlyMemory<byte>? NextKey(IReadOnlyList<KeyValue> scanned, int compared, KeyBounds? rest) =>
        compared < scanned.Count ? scanned[compared].Key.Memory : rest?.Start;
}
