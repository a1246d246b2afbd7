using System.Runtime.CompilerServices;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Internal.Values;
using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>Typed values in snapshots and in the body of <c>RunAsync</c>.</summary>
public static class KvReaderValueExtensions
{
    // A target-typed `new()` is meant as options but also matches a cancellation token, so the overloads that take only
    // a token have a lower priority.
    private const int Last = -1;

    /// <inheritdoc cref="KvValueExtensions.GetAsync{T}(IKvOperations, KvBytes, KvReadOptions?, CancellationToken)"/>
    public static ValueTask<KvEntry<T>?> GetAsync<T>(this IKvReader reader, KvBytes key,
        CancellationToken cancellationToken = default) =>
        TypedValues.ReadAsync<T>(reader.Serializer, reader.GetAsync(key, cancellationToken));

    /// <summary>Reads several keys concurrently, and deserializes their values.</summary>
    /// <returns>One element per key, in the order of the keys. The element is null if the key does not exist.</returns>
    /// <exception cref="KvSerializationException">A value is not a <typeparamref name="T"/>.</exception>
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvReader reader, IEnumerable<KvBytes> many,
        CancellationToken cancellationToken = default) =>
        TypedValues.ReadAsync<T>(reader.Serializer, reader.GetAsync(many, cancellationToken));

    /// <inheritdoc cref="GetAsync{T}(IKvReader, IEnumerable{KvBytes}, CancellationToken)"/>
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvReader reader, IEnumerable<string> many,
        CancellationToken cancellationToken = default) =>
        TypedValues.ReadAsync<T>(reader.Serializer, reader.GetAsync(many, cancellationToken));

    /// <inheritdoc cref="GetAsync{T}(IKvReader, IEnumerable{KvBytes}, CancellationToken)"/>
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvReader reader, IEnumerable<KvKey> many,
        CancellationToken cancellationToken = default) =>
        reader.GetAsync<T>(many.Select(key => (KvBytes)key), cancellationToken);

    /// <inheritdoc cref="KvValueExtensions.GetValueAsync{T}(IKvOperations, KvBytes, CancellationToken)"/>
    public static ValueTask<T?> GetValueAsync<T>(this IKvReader reader, KvBytes key,
        CancellationToken cancellationToken = default) =>
        TypedValues.ReadValueAsync<T>(reader.Serializer, IValueReader.ReadAsync(reader, key, cancellationToken));

    /// <inheritdoc cref="KvValueExtensions.ScanAsync{T}(IKvOperations, KvRange, KvScanOptions?, CancellationToken)"/>
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvReader reader, KvRange range,
        KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        reader.ScanAsync(range, TypedValues.RequireValues(options), cancellationToken)
            .Map(entry => TypedValues.Deserialize<T>(reader.Serializer, entry), CancellationToken.None);

    /// <inheritdoc cref="ScanAsync{T}(IKvReader, KvRange, KvScanOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvReader reader, KvRange range,
        CancellationToken cancellationToken) => reader.ScanAsync<T>(range, null, cancellationToken);

    /// <inheritdoc cref="ScanAsync{T}(IKvReader, KvRange, KvScanOptions?, CancellationToken)"/>
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvReader reader, KvBytes prefix,
        KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        reader.ScanAsync<T>(KvRange.Prefix(prefix), options, cancellationToken);

    /// <inheritdoc cref="ScanAsync{T}(IKvReader, KvRange, KvScanOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvReader reader, KvBytes prefix,
        CancellationToken cancellationToken) => reader.ScanAsync<T>(KvRange.Prefix(prefix), null, cancellationToken);

    /// <summary>Serializes a value immediately, and writes it when the transaction commits.</summary>
    /// <exception cref="KvSerializationException">The serializer failed.</exception>
    public static void Put<T>(this IKvTransactionContext transaction, KvBytes key, T value,
        KvWriteOptions? options = null) =>
        transaction.Put(key, TypedValues.Serialize(transaction.Serializer, key, value), options);
}
