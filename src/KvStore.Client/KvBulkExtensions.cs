using System.Runtime.CompilerServices;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Snapshots;

namespace KvStore.Client;

/// <summary>Reads and deletions that may be too large for one transaction.</summary>
public static class KvBulkExtensions
{
    // A target-typed `new() { … }` argument is meant as options, but it would also match a cancellation token.
    private const int Last = -1;

    /// <summary>
    /// Reads several keys from one snapshot, which includes every write that was acknowledged before the call. The
    /// values may have any total size. The keys may have 3 MiB together, counting 100 additional bytes per key.
    /// </summary>
    /// <param name="keys">The client or keyspace.</param>
    /// <param name="many">The keys to read, which may contain duplicates.</param>
    /// <param name="options">The timeout of each request, or null for the default.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>One element per key, in the order of the keys. The element is null if the key does not exist.</returns>
    /// <exception cref="KvInvalidArgumentException">A key is invalid, or the keys exceed one transaction.</exception>
    /// <exception cref="KvConflictException">The keys kept changing, and the nodes retain too little history to read
    /// their earlier values.</exception>
    public static Task<IReadOnlyList<KvEntry?>> GetManyAsync(this IKvOperations keys, IEnumerable<KvBytes> many,
        KvSnapshotOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(many);
        return new SnapshotRead(keys, options?.Timeout, cancellationToken).ReadAsync(many);
    }

    /// <inheritdoc cref="GetManyAsync(IKvOperations, IEnumerable{KvBytes}, KvSnapshotOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<IReadOnlyList<KvEntry?>> GetManyAsync(this IKvOperations keys, IEnumerable<KvBytes> many,
        CancellationToken cancellationToken) => keys.GetManyAsync(many, null, cancellationToken);

    /// <inheritdoc cref="GetManyAsync(IKvOperations, IEnumerable{KvBytes}, KvSnapshotOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(1)]
    public static Task<IReadOnlyList<KvEntry?>> GetManyAsync(this IKvOperations keys, IEnumerable<string> many,
        KvSnapshotOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(many);
        return keys.GetManyAsync(many.Select(key => (KvBytes)key), options, cancellationToken);
    }

    /// <inheritdoc cref="GetManyAsync(IKvOperations, IEnumerable{KvBytes}, KvSnapshotOptions?, CancellationToken)"/>
    public static Task<IReadOnlyList<KvEntry?>> GetManyAsync(this IKvOperations keys, IEnumerable<string> many,
        CancellationToken cancellationToken) => keys.GetManyAsync(many, null, cancellationToken);

    /// <summary>
    /// Reads several keys of a snapshot or a transaction. A transaction sees its own writes, and conflicts with a
    /// concurrent change of any of the keys, including the creation of a missing one.
    /// </summary>
    /// <returns>One element per key, in the order of the keys. The element is null if the key does not exist.</returns>
    public static Task<IReadOnlyList<KvEntry?>> GetManyAsync(this IKvReader reader, IEnumerable<KvBytes> many,
        CancellationToken cancellationToken = default) => reader.GetAsync(many, cancellationToken);

    /// <inheritdoc cref="GetManyAsync(IKvReader, IEnumerable{KvBytes}, CancellationToken)"/>
    [OverloadResolutionPriority(1)]
    public static Task<IReadOnlyList<KvEntry?>> GetManyAsync(this IKvReader reader, IEnumerable<string> many,
        CancellationToken cancellationToken = default) => reader.GetAsync(many, cancellationToken);

    /// <summary>
    /// Deletes an interval of any size with many short transactions, so that other callers are not held up. The
    /// deletion is not atomic, and keys that are written meanwhile may remain. After a failure or a cancellation, call
    /// it again to delete the rest. The caller needs permission to read and to write the interval.
    /// </summary>
    /// <param name="keys">The client or keyspace.</param>
    /// <param name="range">The interval. Only <see cref="KvRange.All"/> selects all keys of the client.</param>
    /// <param name="options">The timeout and the fence of each step, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The number of deleted keys.</returns>
    /// <exception cref="KvException">A step failed. The keys of earlier steps remain deleted.</exception>
    public static Task<long> DeleteInStepsAsync(this IKvOperations keys, KvRange range, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) =>
        new SteppedDeletion(keys, options).DeleteAsync(CallOptionChecks.CheckDeletion(range), cancellationToken);

    /// <inheritdoc cref="DeleteInStepsAsync(IKvOperations, KvRange, KvWriteOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<long> DeleteInStepsAsync(this IKvOperations keys, KvRange range,
        CancellationToken cancellationToken) => keys.DeleteInStepsAsync(range, null, cancellationToken);

    /// <summary>
    /// Deletes all keys that start with a prefix, as
    /// <see cref="DeleteInStepsAsync(IKvOperations, KvRange, KvWriteOptions?, CancellationToken)"/> does.
    /// </summary>
    /// <returns>The number of deleted keys.</returns>
    /// <exception cref="KvInvalidArgumentException">The prefix is empty.</exception>
    public static Task<long> DeleteInStepsAsync(this IKvOperations keys, KvBytes prefix, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) => prefix.Length > 0
        ? keys.DeleteInStepsAsync(KvRange.Prefix(prefix), options, cancellationToken)
        : throw new KvInvalidArgumentException(
            "The prefix of a deletion must not be empty. To delete all keys, pass KvRange.All.");

    /// <inheritdoc cref="DeleteInStepsAsync(IKvOperations, KvBytes, KvWriteOptions?, CancellationToken)"/>
    [OverloadResolutionPriority(Last)]
    public static Task<long> DeleteInStepsAsync(this IKvOperations keys, KvBytes prefix,
        CancellationToken cancellationToken) => keys.DeleteInStepsAsync(prefix, null, cancellationToken);
}
