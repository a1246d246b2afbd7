using System.Runtime.CompilerServices;
using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>
/// Convenience overloads of <see cref="IKvOperations.RunAsync"/> and <see cref="IKvOperations.SnapshotAsync"/>.
/// </summary>
public static class KvTransactionExtensions
{
    // A call with `new() { … }` means options, so the overloads that take only a token have the lower priority.
    private const int Last = -1;

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    public static Task RunAsync(this IKvOperations keys, Func<IKvTransactionContext, Task> body,
        KvRunOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        return keys.RunAsync(async transaction =>
        {
            await body(transaction).ConfigureAwait(false);
            return true;
        }, options, cancellationToken);
    }

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    [OverloadResolutionPriority(Last)]
    public static Task RunAsync(this IKvOperations keys, Func<IKvTransactionContext, Task> body,
        CancellationToken cancellationToken) => RunAsync(keys, body, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    [OverloadResolutionPriority(Last)]
    public static Task<T> RunAsync<T>(this IKvOperations keys, Func<IKvTransactionContext, Task<T>> body,
        CancellationToken cancellationToken) => keys.RunAsync(body, null, cancellationToken);

    /// <summary>Takes a snapshot of the whole keyspace. See <see cref="KvKeyspace.SnapshotAsync"/>.</summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, CancellationToken cancellationToken) =>
        keys.SnapshotAsync(null, null, cancellationToken);

    /// <summary>Takes a snapshot of several intervals. See <see cref="KvKeyspace.SnapshotAsync"/>.</summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, IEnumerable<KvRange> ranges,
        CancellationToken cancellationToken) => keys.SnapshotAsync(ranges, null, cancellationToken);

    /// <summary>Takes a snapshot of one interval. See <see cref="KvKeyspace.SnapshotAsync"/>.</summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, KvRange range,
        CancellationToken cancellationToken = default) => keys.SnapshotAsync([range], null, cancellationToken);

    /// <summary>
    /// Takes a snapshot of the keys that start with a prefix. See <see cref="KvKeyspace.SnapshotAsync"/>.
    /// </summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, KvBytes prefix,
        CancellationToken cancellationToken = default) =>
        keys.SnapshotAsync([KvRange.Prefix(prefix)], null, cancellationToken);
}
