using KvStore.Client.Internal.Values;
using KvStore.Protocol.Paging;

namespace KvStore.Client;

/// <summary>Scans that return one page per call, for example for a web API.</summary>
public static class KvPagingExtensions
{
    /// <summary>
    /// Reads one page of an interval. The cursor is a position in key order, so any process can use it, also after
    /// ranges have been split or moved. Each call reads a new snapshot: a key that exists throughout is returned
    /// exactly once, and a key that is written between two calls is returned if it lies after the cursor.
    /// </summary>
    /// <param name="keys">The keyspace, snapshot or transaction to read.</param>
    /// <param name="range">The interval. No cursor, not even a forged one, can select a key outside it.</param>
    /// <param name="size">The maximum number of keys. Only the last page has fewer.</param>
    /// <param name="cursor">The <see cref="KvPage{T}.NextCursor"/> of the previous page, or null or an empty string for
    /// the first page.</param>
    /// <param name="options">The options of the scan. <see cref="KvScanOptions.Limit"/> is ignored.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvInvalidArgumentException">The size is not positive, or the cursor is corrupt or belongs to
    /// another interval or order.</exception>
    public static Task<KvPage<KvEntry>> ScanPageAsync(this IKvOperations keys, KvRange range, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadAsync(keys.ScanAsync, range, size, cursor, options ?? new(), cancellationToken);

    /// <summary>Reads one page of the keys that start with a prefix.</summary>
    /// <inheritdoc cref="ScanPageAsync(IKvOperations, KvRange, int, string?, KvScanOptions?, CancellationToken)"
    ///     path="/exception"/>
    public static Task<KvPage<KvEntry>> ScanPageAsync(this IKvOperations keys, KvBytes prefix, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.ScanPageAsync(KvRange.Prefix(prefix), size, cursor, options, cancellationToken);

    /// <summary>Reads one page of an interval, with typed values.</summary>
    /// <inheritdoc cref="ScanPageAsync(IKvOperations, KvRange, int, string?, KvScanOptions?, CancellationToken)"
    ///     path="/exception"/>
    public static Task<KvPage<KvEntry<T>>> ScanPageAsync<T>(this IKvOperations keys, KvRange range, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        DeserializeAsync<T>(keys.Serializer,
            keys.ScanPageAsync(range, size, cursor, TypedValues.RequireValues(options), cancellationToken));

    /// <summary>Reads one page of the keys that start with a prefix, with typed values.</summary>
    /// <inheritdoc cref="ScanPageAsync(IKvOperations, KvRange, int, string?, KvScanOptions?, CancellationToken)"
    ///     path="/exception"/>
    public static Task<KvPage<KvEntry<T>>> ScanPageAsync<T>(this IKvOperations keys, KvBytes prefix, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.ScanPageAsync<T>(KvRange.Prefix(prefix), size, cursor, options, cancellationToken);

    /// <summary>Reads one page of an interval.</summary>
    /// <inheritdoc cref="ScanPageAsync(IKvOperations, KvRange, int, string?, KvScanOptions?, CancellationToken)"
    ///     path="/exception"/>
    public static Task<KvPage<KvEntry>> ScanPageAsync(this IKvReader keys, KvRange range, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadAsync(keys.ScanAsync, range, size, cursor, options ?? new(), cancellationToken);

    /// <summary>Reads one page of the keys that start with a prefix.</summary>
    /// <inheritdoc cref="ScanPageAsync(IKvOperations, KvRange, int, string?, KvScanOptions?, CancellationToken)"
    ///     path="/exception"/>
    public static Task<KvPage<KvEntry>> ScanPageAsync(this IKvReader keys, KvBytes prefix, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.ScanPageAsync(KvRange.Prefix(prefix), size, cursor, options, cancellationToken);

    /// <summary>Reads one page of an interval, with typed values.</summary>
    /// <inheritdoc cref="ScanPageAsync(IKvOperations, KvRange, int, string?, KvScanOptions?, CancellationToken)"
    ///     path="/exception"/>
    public static Task<KvPage<KvEntry<T>>> ScanPageAsync<T>(this IKvReader keys, KvRange range, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        DeserializeAsync<T>(keys.Serializer,
            keys.ScanPageAsync(range, size, cursor, TypedValues.RequireValues(options), cancellationToken));

    /// <summary>Reads one page of the keys that start with a prefix, with typed values.</summary>
    /// <inheritdoc cref="ScanPageAsync(IKvOperations, KvRange, int, string?, KvScanOptions?, CancellationToken)"
    ///     path="/exception"/>
    public static Task<KvPage<KvEntry<T>>> ScanPageAsync<T>(this IKvReader keys, KvBytes prefix, int size,
        string? cursor = null, KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.ScanPageAsync<T>(KvRange.Prefix(prefix), size, cursor, options, cancellationToken);

    private static async Task<KvPage<KvEntry>> ReadAsync(
        Func<KvRange, KvScanOptions, CancellationToken, IAsyncEnumerable<KvEntry>> scan, KvRange range, int size,
        string? cursor, KvScanOptions options, CancellationToken cancellationToken)
    {
        if (size < 1) throw new KvInvalidArgumentException($"The page size must be at least 1, but it is {size}.");
        var whole = new PagedScan(range.Start.Memory, range.End.Memory, options.Order == KvScanOrder.Descending);
        var rest = whole.Resume(cursor) ?? throw new KvInvalidArgumentException(PagedScan.InvalidCursorMessage);
        List<KvEntry> entries = [];
        // Read one key more than the page size, to find out whether another page follows.
        var keys = scan(new KvRange(rest.Start, rest.End), options with { Limit = size + 1L }, cancellationToken);
        await foreach (var entry in keys.ConfigureAwait(false))
        {
            if (entries.Count == size) return new(entries, whole.CursorAfter(entries[^1].Key.Span));
            entries.Add(entry);
        }
        return new(entries, null);
    }

    private static async Task<KvPage<KvEntry<T>>> DeserializeAsync<T>(IKvSerializer serializer,
        Task<KvPage<KvEntry>> read)
    {
        var page = await read.ConfigureAwait(false);
        return new([.. page.Items.Select(entry => TypedValues.Deserialize<T>(serializer, entry))], page.NextCursor);
    }
}
