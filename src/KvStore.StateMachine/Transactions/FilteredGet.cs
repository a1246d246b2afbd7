using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;
using KeyValue = KvStore.Storage.Engine.KeyValue;
using SortTarget = KvStore.Storage.Engine.SortTarget;

namespace KvStore.StateMachine.Transactions;

/// <summary>A get in a transaction that has a revision, a total count, a sort order or revision filters.</summary>
internal sealed class FilteredGet(TransactionGet get, HostedRange range, TransactionReads reads, int responseBytesMax)
{
    private readonly KeySelection _selection = SelectionOf(get);
    private readonly Revision? _at = get.Revision == 0 ? null : range.StoredRevision(
        get.HasEnd ? new KeyBounds(get.Key.Memory, get.End.Memory) : KeyBounds.Single(get.Key.Span),
        new Revision(get.Revision));

    public static bool Is(TransactionGet get) => get.Revision != 0 || get.TotalCount || SelectionOf(get) != default;

    /// <param name="toProto">Converts an entry, and refuses the transaction when its results become too large.</param>
    /// <exception cref="TransactionRefusedException">The revision cannot be read, or a limit is exceeded.</exception>
    public TransactionGetResult Run(Func<KeyValue, Protos.Commands.KeyValue> toProto)
    {
        CheckRevision();
        var order = get.Descending ? ScanOrder.Descending : ScanOrder.Ascending;
        var limit = get.Limit == 0 ? int.MaxValue : (int)Math.Min(get.Limit, int.MaxValue);
        var hasValues = !get.HasEnd || (_selection.SortBy == SortTarget.Value && !get.CountOnly);
        // Limit the page to twice the maximum response size. No valid response is that large, so this limit matters
        // only if values are read for sorting but are not returned.
        var page = new SortedPage(_selection, order, limit, 2L * responseBytesMax);
        var result = new TransactionGetResult();
        foreach (var entry in Candidates(order, hasValues ? ScanContent.KeysAndValues : ScanContent.KeysOnly))
        {
            if (get.TotalCount) result.TotalCount++;
            if (!_selection.Matches(entry)) continue;
            if (get.CountOnly) result.Count++;
            else page.Add(entry, entry.Key.Length + entry.Value.Length);
            if (page.More && !get.TotalCount && _selection.SortBy == SortTarget.Key) break;
        }
        if (get.CountOnly) return result;
        var entries = page.TakeEntries();
        if (page.More && entries.Count < limit) throw TransactionExecutor.TooLarge(responseBytesMax);
        foreach (var entry in entries)
            result.Kvs.Add(toProto(hasValues || get.KeysOnly ? entry : Read(entry.Key).First()));
        (result.Count, result.More) = ((ulong)entries.Count, page.More);
        return result;
    }

    private static KeySelection SelectionOf(TransactionGet get) => new((SortTarget)get.SortBy, get.MinModRevision,
        get.MaxModRevision, get.MinCreateRevision, get.MaxCreateRevision);

    private void CheckRevision()
    {
        if (_at > range.Revision)
            throw new TransactionRefusedException(CommandStatus.FutureRevision,
                new(RefusalCode.GetOfFutureRevision, _at.Value, range.Revision));
        if (_at < range.OldestRevision)
            throw new TransactionRefusedException(CommandStatus.Compacted,
                new(RefusalCode.GetOfCompactedRevision, _at.Value, range.OldestRevision));
    }

    private IEnumerable<KeyValue> Candidates(ScanOrder order, ScanContent content)
    {
        if (!get.HasEnd) return Read(get.Key.Memory);
        return _at is { } at
            ? reads.ScanAt(at, get.Key.Memory, get.End.Memory, order, content)
            : reads.Scan(get.Key.Memory, get.End.Memory, order, content);
    }

    private IEnumerable<KeyValue> Read(ReadOnlyMemory<byte> key)
    {
        if (_at is { } at)
            return reads.ScanAt(at, key, (byte[])[.. key.Span, 0], ScanOrder.Ascending, ScanContent.KeysAndValues);
        return reads.TryRead(key, out var value) ? [value] : [];
    }
}
