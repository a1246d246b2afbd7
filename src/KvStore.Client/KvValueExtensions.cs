using System.Runtime.CompilerServices;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Values;

namespace KvStore.Client;

/// <summary>
/// Reads, scans and watches of typed values, which <see cref="IKvOperations.Serializer"/> converts. The typed writes
/// are in <see cref="KvOperationsExtensions"/>.
/// </summary>
public static class KvValueExtensions
{
    // A target-typed `new()` is meant as options but also matches a cancellation token, so the overloads that take only
    // a token have a lower priority.
    private const int Last = -1;

    /// <summary>Reads a key and deserializes its value.</summary>
    /// <returns>The entry, or null if the key does not exist.</returns>
    /// <exception cref="KvSerializationException">The value is not a <typeparamref name="T"/>.</exception>
    public static ValueTask<KvEntry<T>?> GetAsync<T>(this IKvOperations keys, KvBytes key,
        KvReadOptions? options = null, CancellationToken cancellationToken = default) =>
        TypedValues.ReadAsync<T>(keys.Serializer, keys.GetAsync(key, options, cancellationToken));

    /// <inheritdoc cref="GetAsync{T}(IKvOperations, KvBytes, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static ValueTask<KvEntry<T>?> GetAsync<T>(this IKvOperations keys, KvBytes key,
        CancellationToken cancellationToken) => keys.GetAsync<T>(key, null, cancellationToken);

    /// <summary>
    /// Reads several keys from one snapshot, and deserializes their values. With a revision or another consistency
    /// level than the default, each key is read independently.
    /// </summary>
    /// <returns>One element per key, in the order of the keys. The element is null if the key does not exist.</returns>
    /// <exception cref="KvSerializationException">A value is not a <typeparamref name="T"/>.</exception>
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvOperations keys, IEnumerable<KvBytes> many,
        KvReadOptions? options = null, CancellationToken cancellationToken = default) =>
        TypedValues.ReadAsync<T>(keys.Serializer, keys.GetAsync(many, options, cancellationToken));

    /// <inheritdoc cref="GetAsync{T}(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvOperations keys, IEnumerable<KvBytes> many,
        CancellationToken cancellationToken) => keys.GetAsync<T>(many, null, cancellationToken);

    /// <inheritdoc cref="GetAsync{T}(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvOperations keys, IEnumerable<string> many,
        KvReadOptions? options = null, CancellationToken cancellationToken = default) =>
        TypedValues.ReadAsync<T>(keys.Serializer, keys.GetAsync(many, options, cancellationToken));

    /// <inheritdoc cref="GetAsync{T}(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvOperations keys, IEnumerable<string> many,
        CancellationToken cancellationToken) => keys.GetAsync<T>(many, null, cancellationToken);

    /// <inheritdoc cref="GetAsync{T}(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvOperations keys, IEnumerable<KvKey> many,
        KvReadOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.GetAsync<T>(many.Select(key => (KvBytes)key), options, cancellationToken);

    /// <inheritdoc cref="GetAsync{T}(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<IReadOnlyList<KvEntry<T>?>> GetAsync<T>(this IKvOperations keys, IEnumerable<KvKey> many,
        CancellationToken cancellationToken) => keys.GetAsync<T>(many, null, cancellationToken);

    /// <summary>Reads a key and returns only its deserialized value.</summary>
    /// <returns>The value, or the default of <typeparamref name="T"/> if the key does not exist.</returns>
    /// <exception cref="KvSerializationException">The value is not a <typeparamref name="T"/>.</exception>
    public static ValueTask<T?> GetValueAsync<T>(this IKvOperations keys, KvBytes key, KvReadOptions? options,
        CancellationToken cancellationToken = default) =>
        TypedValues.ReadValueAsync<T>(keys.Serializer, keys.GetAsync(key, options, cancellationToken));

    /// <inheritdoc cref="GetValueAsync{T}(IKvOperations, KvBytes, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static ValueTask<T?> GetValueAsync<T>(this IKvOperations keys, KvBytes key,
        CancellationToken cancellationToken = default) => keys.GetValueAsync<T>(key, null, cancellationToken);

    /// <summary>Reads keys in key order like <see cref="KvKeyspace.ScanAsync"/>, and deserializes the values.</summary>
    /// <exception cref="KvSerializationException">A value is not a <typeparamref name="T"/>. The scan stops at that
    /// key.</exception>
    /// <exception cref="KvInvalidArgumentException">The options ask for keys only.</exception>
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvOperations keys, KvRange range,
        KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.ScanAsync(range, TypedValues.RequireValues(options), cancellationToken)
            .Map(keys.Deserialize<T>, CancellationToken.None);

    /// <inheritdoc cref="ScanAsync{T}(IKvOperations, KvRange, KvScanOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvOperations keys, KvRange range,
        CancellationToken cancellationToken) => keys.ScanAsync<T>(range, null, cancellationToken);

    /// <inheritdoc cref="ScanAsync{T}(IKvOperations, KvRange, KvScanOptions?, CancellationToken)"/>
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvOperations keys, KvBytes prefix,
        KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.ScanAsync<T>(KvRange.Prefix(prefix), options, cancellationToken);

    /// <inheritdoc cref="ScanAsync{T}(IKvOperations, KvRange, KvScanOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvEntry<T>> ScanAsync<T>(this IKvOperations keys, KvBytes prefix,
        CancellationToken cancellationToken) => keys.ScanAsync<T>(KvRange.Prefix(prefix), null, cancellationToken);

    /// <summary>
    /// Watches keys like <see cref="KvKeyspace.WatchAsync"/>. A value is deserialized when the caller reads
    /// <see cref="KvWatchEvent{T}.Entry"/>, so a malformed value does not stop the watch.
    /// </summary>
    public static IAsyncEnumerable<KvWatchBatch<T>> WatchAsync<T>(this IKvOperations keys, KvRange range,
        KvWatchOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.WatchAsync(range, options, cancellationToken)
            .Map(batch => new KvWatchBatch<T>(batch, keys.Serializer), CancellationToken.None);

    /// <inheritdoc cref="WatchAsync{T}(IKvOperations, KvRange, KvWatchOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvWatchBatch<T>> WatchAsync<T>(this IKvOperations keys, KvRange range,
        CancellationToken cancellationToken) => keys.WatchAsync<T>(range, null, cancellationToken);

    /// <inheritdoc cref="WatchAsync{T}(IKvOperations, KvRange, KvWatchOptions?, CancellationToken)"/>
    public static IAsyncEnumerable<KvWatchBatch<T>> WatchAsync<T>(this IKvOperations keys, KvBytes prefix,
        KvWatchOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.WatchAsync<T>(KvRange.Prefix(prefix), options, cancellationToken);

    /// <inheritdoc cref="WatchAsync{T}(IKvOperations, KvRange, KvWatchOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvWatchBatch<T>> WatchAsync<T>(this IKvOperations keys, KvBytes prefix,
        CancellationToken cancellationToken) => keys.WatchAsync<T>(KvRange.Prefix(prefix), null, cancellationToken);

    /// <summary>Serializes a value, for example for <see cref="Transactions.KvOperation.Put"/> or a queue.</summary>
    /// <exception cref="KvSerializationException">The serializer failed.</exception>
    public static KvBytes Serialize<T>(this IKvOperations keys, T value) =>
        TypedValues.Serialize(keys.Serializer, default, value);

    /// <summary>Deserializes the value of an entry, for example from the result of a transaction.</summary>
    /// <exception cref="KvSerializationException">The value is not a <typeparamref name="T"/>.</exception>
    public static KvEntry<T> Deserialize<T>(this IKvOperations keys, KvEntry entry) =>
        TypedValues.Deserialize<T>(keys.Serializer, entry);

    /// <summary>Deserializes a result of <see cref="Serialize"/>, for example the payload of a job.</summary>
    /// <exception cref="KvSerializationException">The value is not a <typeparamref name="T"/>.</exception>
    public static T Deserialize<T>(this IKvOperations keys, KvBytes value) =>
        keys.Deserialize<T>(new KvEntry(default, value, 0, 0, 0, KvLeaseId.None)).Value;
}
