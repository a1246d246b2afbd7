using System.Runtime.CompilerServices;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Values;
using KvStore.Client.Leases;
using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>
/// Convenience overloads for <see cref="IKvOperations"/>, and therefore for <see cref="KvClient"/> and
/// <see cref="KvKeyspace"/>. They take the cancellation token directly after the required arguments, a prefix instead
/// of an interval, several keys at once, or a typed value to write.
/// </summary>
public static class KvOperationsExtensions
{
    // A target-typed `new() { … }` argument is meant as options, but it would also match a cancellation token. The
    // overloads that take only a token therefore have a lower priority.
    private const int Last = -1;

    // The typed writes have the lowest overload priority, so that a value that converts to KvBytes binds to an untyped
    // write instead. C# compares priorities only within one class, so the typed writes must be declared in this class.
    private const int Typed = -2, TypedLast = -3;

    /// <inheritdoc cref="KvKeyspace.GetAsync"/>
    public static ValueTask<KvEntry?> GetAsync(this IKvOperations keys, KvBytes key,
        CancellationToken cancellationToken) => keys.GetAsync(key, null, cancellationToken);

    /// <summary>
    /// Reads several keys from one snapshot, like <c>GetManyAsync</c> and with its limits. With a revision or another
    /// consistency level than the default, each key is read independently.
    /// </summary>
    /// <param name="keys">The client or keyspace.</param>
    /// <param name="many">The keys to read, which may contain duplicates.</param>
    /// <param name="options">The options of each read, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>One element per key, in the order of the keys. The element is null if the key does not exist.</returns>
    /// <exception cref="KvException">A read failed as described for <see cref="KvKeyspace.GetAsync"/>.</exception>
    public static Task<IReadOnlyList<KvEntry?>> GetAsync(this IKvOperations keys, IEnumerable<KvBytes> many,
        KvReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(many);
        return MultiKeyReader.GetAsync(keys, many, options, cancellationToken);
    }

    /// <inheritdoc cref="GetAsync(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<IReadOnlyList<KvEntry?>> GetAsync(this IKvOperations keys, IEnumerable<KvBytes> many,
        CancellationToken cancellationToken) => keys.GetAsync(many, null, cancellationToken);

    /// <inheritdoc cref="GetAsync(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    public static Task<IReadOnlyList<KvEntry?>> GetAsync(this IKvOperations keys, IEnumerable<string> many,
        KvReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(many);
        return MultiKeyReader.GetAsync(keys, many.Select(key => (KvBytes)key), options, cancellationToken);
    }

    /// <inheritdoc cref="GetAsync(IKvOperations, IEnumerable{KvBytes}, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<IReadOnlyList<KvEntry?>> GetAsync(this IKvOperations keys, IEnumerable<string> many,
        CancellationToken cancellationToken) => keys.GetAsync(many, null, cancellationToken);

    /// <summary>Reads a key's value as UTF-8 text.</summary>
    /// <returns>The value, or null if the key does not exist.</returns>
    /// <inheritdoc cref="KvKeyspace.GetAsync"/>
    public static async ValueTask<string?> GetStringAsync(this IKvOperations keys, KvBytes key, KvReadOptions? options,
        CancellationToken cancellationToken = default) =>
        (await keys.GetAsync(key, options, cancellationToken).ConfigureAwait(false))?.ValueText;

    /// <inheritdoc cref="GetStringAsync(IKvOperations, KvBytes, KvReadOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static ValueTask<string?> GetStringAsync(this IKvOperations keys, KvBytes key,
        CancellationToken cancellationToken = default) => keys.GetStringAsync(key, null, cancellationToken);

    /// <summary>Returns whether a key exists, without fetching its value.</summary>
    /// <inheritdoc cref="KvKeyspace.CountAsync"/>
    public static async Task<bool> ExistsAsync(this IKvOperations keys, KvBytes key,
        CancellationToken cancellationToken = default) =>
        await keys.CountAsync(KvRange.Single(key), null, cancellationToken).ConfigureAwait(false) > 0;

    /// <inheritdoc cref="KvKeyspace.PutAsync"/>
    public static ValueTask<PutResult> PutAsync(this IKvOperations keys, KvBytes key, KvBytes value,
        CancellationToken cancellationToken) => keys.PutAsync(key, value, null, cancellationToken);

    /// <summary>Serializes a value with <see cref="IKvOperations.Serializer"/> and sets the key to it.</summary>
    /// <exception cref="KvSerializationException">The serializer failed.</exception>
    /// <exception cref="ArgumentNullException">The value is null.</exception>
    [OverloadResolutionPriority(Typed)]
    public static ValueTask<PutResult> PutAsync<T>(this IKvOperations keys, KvBytes key, T value,
        KvWriteOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.PutAsync(key, TypedValues.Serialize(keys.Serializer, key, value), options, cancellationToken);

    /// <inheritdoc cref="PutAsync{T}(IKvOperations, KvBytes, T, KvWriteOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(TypedLast)]
    public static ValueTask<PutResult> PutAsync<T>(this IKvOperations keys, KvBytes key, T value,
        CancellationToken cancellationToken) => keys.PutAsync<T>(key, value, null, cancellationToken);

    /// <summary>
    /// Sets a key's value with a time to live (TTL). The key is deleted when the TTL expires, unless it is overwritten
    /// first. This overload grants a lease for the key (<see cref="KvLeases.GrantUnattendedAsync"/>), so it makes two
    /// calls. Keys that expire together can share one lease more cheaply.
    /// </summary>
    /// <param name="client">The client. The key is written to its default keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The TTL, from <see cref="KvLeases.TimeToLiveMin"/> to
    /// <see cref="KvLeases.TimeToLiveMax"/>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvException">The call failed as described for <see cref="KvLeases.GrantUnattendedAsync"/> or
    /// <see cref="KvKeyspace.PutAsync"/>.</exception>
    /// <remarks>
    /// The lease is revoked when the key is overwritten or deleted. New code should use
    /// <see cref="KvWriteOptions.TimeToLive"/>, which needs one call and no lease.
    /// </remarks>
    public static async Task<PutResult> PutAsync(this IKvClient client, KvBytes key, KvBytes value, TimeSpan timeToLive,
        CancellationToken cancellationToken = default)
    {
        var near = new KvLeaseOptions { NearKey = key, EndsWithKeys = true };
        var lease = await client.Leases.GrantUnattendedAsync(timeToLive, near, cancellationToken).ConfigureAwait(false);
        return await client.PutAsync(key, value, new KvWriteOptions { Lease = lease }, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Sets, extends or clears the TTL of an existing key, and keeps its value. This is a write: the key's version
    /// increases, and watches receive an event. A new TTL replaces the key's lease. The caller needs permission to read
    /// and to write the key.
    /// </summary>
    /// <param name="keys">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="timeToLive">The new TTL, counted from this write, or null to clear the TTL.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>False if the key does not exist.</returns>
    /// <exception cref="KvInvalidArgumentException">The TTL is not positive or is too long.</exception>
    /// <remarks>
    /// Clearing the TTL does not detach the key from a lease, so a leased key still expires with its lease. This
    /// includes a key that was written with <c>PutAsync(key, value, timeToLive)</c>. To keep such a key, put it again
    /// without a lease.
    /// </remarks>
    public static async Task<bool> SetTimeToLiveAsync(this IKvOperations keys, KvBytes key, TimeSpan? timeToLive,
        CancellationToken cancellationToken = default) =>
        (await keys.Transaction().When(KvCompare.Exists(key)).Then(KvOperation.SetTimeToLive(key, timeToLive))
            .CommitAsync(null, cancellationToken).ConfigureAwait(false)).Succeeded;

    /// <inheritdoc cref="KvKeyspace.DeleteAsync"/>
    public static ValueTask<DeleteResult> DeleteAsync(this IKvOperations keys, KvBytes key,
        CancellationToken cancellationToken) => keys.DeleteAsync(key, null, cancellationToken);

    /// <summary>
    /// Deletes the keys in an interval. Keys that share the prefix up to and including the first <c>/</c> are deleted
    /// in one transaction, which can cover at most 1,000,000 keys. An interval with several such prefixes is deleted in
    /// several transactions (steps), so keys that are written concurrently may or may not be deleted. A single prefix
    /// also takes several steps if it has more keys than that limit, if it has more than 3 MiB of index entries, or if
    /// a node has too little memory to delete it at once. A large transaction holds up other callers, so prefer
    /// <c>DeleteInStepsAsync</c> if the deletion does not have to be atomic.
    /// </summary>
    /// <param name="keys">The client or keyspace.</param>
    /// <param name="range">The interval. Use <see cref="KvRange.Prefix"/> for a prefix. Only
    /// <see cref="KvRange.All"/> selects all keys.</param>
    /// <param name="options">The options of each step, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call. Some keys may already have been deleted.</param>
    /// <returns>The number of deleted keys.</returns>
    /// <exception cref="KvException">A step failed as described for
    /// <see cref="Transactions.KvTransaction.CommitAsync"/>. The keys of earlier steps remain deleted.</exception>
    public static Task<long> DeleteAsync(this IKvOperations keys, KvRange range, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) =>
        new IntervalDeletion(keys, options).DeleteAsync(CallOptionChecks.CheckDeletion(range), cancellationToken);

    /// <inheritdoc cref="DeleteAsync(IKvOperations, KvRange, KvWriteOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<long> DeleteAsync(this IKvOperations keys, KvRange range, CancellationToken cancellationToken) =>
        keys.DeleteAsync(range, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.CompareAndSwapAsync"/>
    public static ValueTask<CompareAndSwapResult> CompareAndSwapAsync(this IKvOperations keys, KvBytes key,
        KvExpectation expected, KvBytes value, CancellationToken cancellationToken) =>
        keys.CompareAndSwapAsync(key, expected, value, null, cancellationToken);

    /// <summary>
    /// Serializes a value and sets the key to it if the key matches the expectation. Expect a revision rather than a
    /// value, because equal values can have different bytes.
    /// </summary>
    /// <exception cref="KvSerializationException">The serializer failed.</exception>
    /// <exception cref="ArgumentNullException">The value is null.</exception>
    [OverloadResolutionPriority(Typed)]
    public static ValueTask<CompareAndSwapResult> CompareAndSwapAsync<T>(this IKvOperations keys, KvBytes key,
        KvExpectation expected, T value, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) => keys.CompareAndSwapAsync(key, expected,
        TypedValues.Serialize(keys.Serializer, key, value), options, cancellationToken);

    /// <inheritdoc
    /// cref="CompareAndSwapAsync{T}(IKvOperations, KvBytes, KvExpectation, T, KvWriteOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(TypedLast)]
    public static ValueTask<CompareAndSwapResult> CompareAndSwapAsync<T>(this IKvOperations keys, KvBytes key,
        KvExpectation expected, T value, CancellationToken cancellationToken) =>
        keys.CompareAndSwapAsync<T>(key, expected, value, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.CompareAndDeleteAsync"/>
    public static ValueTask<CompareAndSwapResult> CompareAndDeleteAsync(this IKvOperations keys, KvBytes key,
        KvExpectation expected, CancellationToken cancellationToken) =>
        keys.CompareAndDeleteAsync(key, expected, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.IncrementAsync"/>
    public static ValueTask<IncrementResult> IncrementAsync(this IKvOperations keys, KvBytes key,
        CancellationToken cancellationToken) => keys.IncrementAsync(key, 1, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.IncrementAsync"/>
    public static ValueTask<IncrementResult> IncrementAsync(this IKvOperations keys, KvBytes key, long delta,
        CancellationToken cancellationToken) => keys.IncrementAsync(key, delta, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.ScanAsync"/>
    public static IAsyncEnumerable<KvEntry> ScanAsync(this IKvOperations keys, KvRange range,
        CancellationToken cancellationToken) => keys.ScanAsync(range, null, cancellationToken);

    /// <summary>Reads the keys that start with a prefix, in key order. An empty prefix matches all keys.</summary>
    /// <inheritdoc cref="KvKeyspace.ScanAsync"/>
    public static IAsyncEnumerable<KvEntry> ScanAsync(this IKvOperations keys, KvBytes prefix,
        KvScanOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.ScanAsync(KvRange.Prefix(prefix), options, cancellationToken);

    /// <inheritdoc cref="ScanAsync(IKvOperations, KvBytes, KvScanOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvEntry> ScanAsync(this IKvOperations keys, KvBytes prefix,
        CancellationToken cancellationToken) => keys.ScanAsync(KvRange.Prefix(prefix), null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.CountAsync"/>
    public static Task<long> CountAsync(this IKvOperations keys, KvRange range, CancellationToken cancellationToken) =>
        keys.CountAsync(range, null, cancellationToken);

    /// <summary>Counts the keys that start with a prefix. An empty prefix matches all keys.</summary>
    /// <inheritdoc cref="KvKeyspace.CountAsync"/>
    public static Task<long> CountAsync(this IKvOperations keys, KvBytes prefix, KvScanOptions? options = null,
        CancellationToken cancellationToken = default) =>
        keys.CountAsync(KvRange.Prefix(prefix), options, cancellationToken);

    /// <inheritdoc cref="CountAsync(IKvOperations, KvBytes, KvScanOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<long> CountAsync(this IKvOperations keys, KvBytes prefix, CancellationToken cancellationToken) =>
        keys.CountAsync(KvRange.Prefix(prefix), null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.WatchAsync"/>
    public static IAsyncEnumerable<KvWatchBatch> WatchAsync(this IKvOperations keys, KvRange range,
        CancellationToken cancellationToken) => keys.WatchAsync(range, null, cancellationToken);

    /// <summary>
    /// Watches the keys that start with a prefix. An empty prefix matches all keys. To watch exactly one key, pass
    /// <see cref="KvRange.Single"/> instead.
    /// </summary>
    /// <inheritdoc cref="KvKeyspace.WatchAsync"/>
    public static IAsyncEnumerable<KvWatchBatch> WatchAsync(this IKvOperations keys, KvBytes prefix,
        KvWatchOptions? options = null, CancellationToken cancellationToken = default) =>
        keys.WatchAsync(KvRange.Prefix(prefix), options, cancellationToken);

    /// <inheritdoc cref="WatchAsync(IKvOperations, KvBytes, KvWatchOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static IAsyncEnumerable<KvWatchBatch> WatchAsync(this IKvOperations keys, KvBytes prefix,
        CancellationToken cancellationToken) => keys.WatchAsync(KvRange.Prefix(prefix), null, cancellationToken);
}
