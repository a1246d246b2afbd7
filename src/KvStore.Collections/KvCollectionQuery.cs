using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Collections.Internal;

namespace KvStore.Collections;

/// <summary>
/// Selects a page of records by the leading fields of an index or of the primary key, and by a range of the next
/// field. Each value must have the type of its field.
/// </summary>
public sealed class KvCollectionQuery
{
    /// <summary>The values of the leading fields. By default there are none, so all records match.</summary>
    public IReadOnlyList<KvKeyPart> Equal { get; init; } = [];

    /// <summary>The inclusive lower bound of the next field.</summary>
    public KvKeyPart? From { get; init; }

    /// <summary>The exclusive lower bound of the next field.</summary>
    public KvKeyPart? After { get; init; }

    /// <summary>The inclusive upper bound of the next field.</summary>
    public KvKeyPart? Through { get; init; }

    /// <summary>The exclusive upper bound of the next field.</summary>
    public KvKeyPart? Before { get; init; }

    /// <summary>
    /// The text with which the next field starts. It cannot be combined with a bound, and requires an index.
    /// </summary>
    public string? StartsWith { get; init; }

    /// <summary>The order by the fields and then by the primary key. The default is ascending.</summary>
    public KvScanOrder Order { get; init; }

    /// <summary>The maximum number of records in the page, at least 1. The default is 100.</summary>
    public int Size { get; init; } = 100;

    /// <summary>
    /// The <see cref="KvPage{T}.NextCursor"/> of the previous page, or null or an empty string for the first page. The
    /// values, the bounds and the order must be the same as for that page.
    /// </summary>
    public string? Cursor { get; init; }

    internal KvCollectionQuery LargestPageAt(string? cursor) => new()
    {
        Equal = Equal, From = From, After = After, Through = Through, Before = Before, StartsWith = StartsWith,
        Size = 1000, Cursor = cursor,
    };

    internal KvIndexQuery ToIndexQuery(IndexedField[] fields, string? tenant)
    {
        var equal = Equal.Select(ToStored);
        if (tenant is not null) equal = equal.Prepend((KvKeyPart)tenant);
        return new()
        {
            Equal = [.. equal], From = Bound(From), After = Bound(After), Through = Bound(Through),
            Before = Bound(Before), StartsWith = StartsWith, Order = Order, Size = Size, Cursor = Cursor,
        };

        KvKeyPart? Bound(KvKeyPart? bound) => bound is { } value ? ToStored(value, Equal.Count) : (KvKeyPart?)null;

        // The cluster refuses a query with too many values.
        KvKeyPart ToStored(KvKeyPart value, int field) => field < fields.Length ? fields[field].ToStored(value) : value;
    }

    /// <summary>Returns the tuple key under a name with which all selected keys start.</summary>
    internal KvKey PrefixIn(KvKey name) => name.Append([.. Equal]);

    /// <summary>Reads the selected page of the tuple keys under a name.</summary>
    internal async Task<KvPage<KvEntry>> ScanAsync(IKvReader reader, KvKey name, CancellationToken cancellationToken)
    {
        var prefix = PrefixIn(name);
        if (StartsWith is not null)
            throw new KvInvalidArgumentException("StartsWith needs an index. Declare one, and call QueryAsync.");
        if ((From is not null && After is not null) || (Through is not null && Before is not null))
            throw new KvInvalidArgumentException(
                "A query can have only one lower bound (From or After) and one upper bound (Through or Before).");
        var range = prefix.Range;
        if (From is { } from) range = range with { Start = prefix.Append(from) };
        if (After is { } after) range = range with { Start = prefix.Append(after).Range.End };
        if (Through is { } through) range = range with { End = prefix.Append(through).Range.End };
        if (Before is { } before) range = range with { End = prefix.Append(before) };
        var page = await reader.ScanPageAsync(range, Size, Cursor, new KvScanOptions { Order = Order },
            cancellationToken).ConfigureAwait(false);
        await CheckBoundsAsync(reader, prefix, page, cancellationToken).ConfigureAwait(false);
        return page;
    }

    /// <summary>
    /// Checks that the query's bounds have the same type as the stored field. Values of different types sort by their
    /// type, so a bound of another type would silently select all records or none.
    /// </summary>
    private async Task CheckBoundsAsync(IKvReader reader, KvKey prefix, KvPage<KvEntry> page,
        CancellationToken cancellationToken)
    {
        var bounds = new[] { From, After, Through, Before }.OfType<KvKeyPart>().ToList();
        if (bounds.Count == 0) return;
        var first = new KvScanOptions { Limit = 1, Content = KvScanContent.KeysOnly };
        var samples = page.Items.Count > 0 ? page.Items : await reader.ScanAsync(prefix.Range, first, cancellationToken)
            .ToListAsync(cancellationToken).ConfigureAwait(false);
        if (samples is not [var sample, ..] || !KvKey.TryParse(sample.Key, out var key) || key.Count == prefix.Count)
            return;
        var kind = key[prefix.Count].Kind;
        foreach (var bound in bounds)
        {
            if (bound.Kind != kind)
                throw new KvInvalidArgumentException(
                    $"The bound '{bound}' has the type {bound.Kind}, but its field has the type {kind}. Convert the "
                    + "bound to the type of the field.");
        }
    }
}
