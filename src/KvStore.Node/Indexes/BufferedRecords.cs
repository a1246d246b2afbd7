using Google.Protobuf;
using KvStore.StateMachine.Indexes;
using KvStore.Storage.Engine;
using KeyValue = KvStore.StateMachine.Protos.Commands.KeyValue;

namespace KvStore.Node.Indexes;

/// <summary>The effect of a transaction's buffered writes on one query.</summary>
internal sealed class BufferedRecords
{
    /// <summary>The maximum number of deleted intervals. Each record is compared with all of them.</summary>
    private const int IntervalsMax = 1000;

    private readonly HashSet<ByteString> _written = [];
    private readonly List<KeyBounds> _deleted = [];
    private readonly SortedDictionary<byte[], KeyValue> _selected = new(ByteOrder.Instance);

    /// <exception cref="NodeException">There are too many deleted intervals.</exception>
    public BufferedRecords(IndexSchema schema, EntrySelection selection, IndexQuery query)
    {
        // The last write of a key decides.
        foreach (var ((key, end), value) in (query.Transaction ?? []).Reverse())
        {
            if (end is not null) AddDeleted(new KeyBounds(key, end.Value));
            if (end is not null || !schema.Covers(key.Span) || Overrides(key)) continue;
            _written.Add(UnsafeByteOperations.UnsafeWrap(key));
            // A value that cannot be indexed is ignored here. The commit refuses it.
            if (value is not { } json || schema.Derive(key.Span, json.Span, out var entries) is not null
                || selection.FirstOf(entries, query.Order) is not { } entry)
                continue;
            _selected.TryAdd(entry, new KeyValue
            {
                Key = UnsafeByteOperations.UnsafeWrap(key), Value = UnsafeByteOperations.UnsafeWrap(json),
            });
        }
    }

    public bool IsEmpty => _written.Count + _deleted.Count == 0;

    /// <summary>The written records that the query selects, by their first selected entry.</summary>
    public IReadOnlyDictionary<byte[], KeyValue> Selected => _selected;

    /// <summary>Whether the transaction replaces or deletes the stored record.</summary>
    public bool Overrides(ReadOnlyMemory<byte> key) =>
        _written.Contains(UnsafeByteOperations.UnsafeWrap(key)) || _deleted.Exists(keys => keys.Contains(key.Span));

    private void AddDeleted(KeyBounds keys)
    {
        if (_deleted.Count == IntervalsMax)
            throw NodeException.Invalid(
                $"a transaction cannot query an index after deleting more than {IntervalsMax} intervals");
        _deleted.Add(keys);
    }
}
