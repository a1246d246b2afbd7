using KvStore.Storage.Engine;

namespace KvStore.Node.Reads;

/// <summary>Reads the answer to a scan from the snapshot that <see cref="ScanPath"/> has chosen.</summary>
internal static class ScanPage
{
    public static async ValueTask<ScanAnswer> ReadAsync(RangeReader store, RangeSnapshot snapshot, ScanQuery query)
    {
        var selected = query.Selection == default
            ? null : new FilteredScan(snapshot, query.Start, query.End, query.Selection, query.Pacer);
        (List<KeyValue> values, var more) = query.Kind == ScanResultKind.Count ? ([], false)
            : selected is null
                ? await snapshot.ReadPageAsync(
                    query.Start, query.End, query.Order, query.Content, query.Limit, query.BytesMax, query.Pacer)
                : await selected.ReadPageAsync(query.After, query.Order, query.Content, query.Limit, query.BytesMax);
        var count = query.Kind != ScanResultKind.Count ? values.Count
            : query.Selection.HasFilter ? await selected!.CountAsync()
            : store.Count(snapshot, query.Start.Span, query.End.Span);
        return new ScanAnswer(values, count, more, query.At ?? snapshot.Revision)
        {
            TotalCount = query.Counted is not var (start, end) ? 0
                : !more && IsWholeInterval(query, start, end) ? count : store.Count(snapshot, start.Span, end.Span),
            Newest = store.Revision,
        };
    }

    private static bool IsWholeInterval(in ScanQuery query, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) =>
        !query.Selection.HasFilter && query.After.IsEmpty && query.Start.Span.SequenceEqual(start.Span)
        && query.End.Span.SequenceEqual(end.Span);
}
