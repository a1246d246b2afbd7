using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Transactions;

namespace KvStore.Client;

/// <summary>Convenience overloads for snapshots and running transactions.</summary>
public static class KvReaderExtensions
{
    /// <summary>Reads a key's value as UTF-8 text.</summary>
    /// <returns>The value, or null if the key does not exist.</returns>
    public static async ValueTask<string?> GetStringAsync(this IKvReader reader, KvBytes key,
        CancellationToken cancellationToken = default) =>
        (await IValueReader.ReadAsync(reader, key, cancellationToken).ConfigureAwait(false))?.ValueText;

    /// <summary>Reads several keys concurrently.</summary>
    /// <returns>One element per key, in the order of the keys. The element is null if the key does not exist.</returns>
    public static async Task<IReadOnlyList<KvEntry?>> GetAsync(this IKvReader reader, IEnumerable<KvBytes> many,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(many);
        return await Task.WhenAll(many.Select(key => reader.GetAsync(key, cancellationToken).AsTask()))
            .ConfigureAwait(false);
    }

    /// <inheritdoc cref="GetAsync(IKvReader, IEnumerable{KvBytes}, CancellationToken)"/>
    [OverloadResolutionPriority(1)]
    public static Task<IReadOnlyList<KvEntry?>> GetAsync(this IKvReader reader, IEnumerable<string> many,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(many);
        return reader.GetAsync(many.Select(key => (KvBytes)key), cancellationToken);
    }

    /// <inheritdoc cref="IKvReader.ScanAsync"/>
    public static IAsyncEnumerable<KvEntry> ScanAsync(this IKvReader reader, KvRange range,
        CancellationToken cancellationToken) => reader.ScanAsync(range, null, cancellationToken);

    /// <summary>Reads the keys that start with a prefix, in key order. An empty prefix matches all keys.</summary>
    public static IAsyncEnumerable<KvEntry> ScanAsync(this IKvReader reader, KvBytes prefix,
        KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        reader.ScanAsync(KvRange.Prefix(prefix), options, cancellationToken);

    /// <inheritdoc cref="ScanAsync(IKvReader, KvBytes, KvScanOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(-1)]
    public static IAsyncEnumerable<KvEntry> ScanAsync(this IKvReader reader, KvBytes prefix,
        CancellationToken cancellationToken) => reader.ScanAsync(KvRange.Prefix(prefix), null, cancellationToken);

    /// <summary>Counts the keys that start with a prefix. An empty prefix matches all keys.</summary>
    public static Task<long> CountAsync(this IKvReader reader, KvBytes prefix,
        CancellationToken cancellationToken = default) => reader.CountAsync(KvRange.Prefix(prefix), cancellationToken);
}
