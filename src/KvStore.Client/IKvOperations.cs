using KvStore.Client.Indexes;
using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>
/// The operations on the keys of a keyspace. <see cref="KvKeyspace"/> implements them for a named keyspace, and
/// <see cref="KvClient"/> for its default keyspace. Code that depends on this interface can be tested without a
/// cluster. The convenience overloads in <see cref="KvOperationsExtensions"/> work with any implementation.
/// </summary>
public interface IKvOperations
{
    /// <inheritdoc cref="KvClient.Serializer"/>
    IKvSerializer Serializer => KvJsonSerializer.Default;

    /// <inheritdoc cref="KvKeyspace.Indexes"/>
    IKvIndexes Indexes => throw new NotSupportedException($"{GetType().Name} does not implement {nameof(Indexes)}.");

    /// <inheritdoc cref="KvKeyspace.GetAsync"/>
    ValueTask<KvEntry?> GetAsync(KvBytes key, KvReadOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.PutAsync"/>
    ValueTask<PutResult> PutAsync(KvBytes key, KvBytes value, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.LoadAsync"/>
    Task LoadAsync(IReadOnlyList<KvLoadEntry> entries, CancellationToken cancellationToken = default) =>
        Internal.BulkLoader.PutEachAsync(this, entries, fence: null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.LoadFencedAsync"/>
    Task LoadFencedAsync(IReadOnlyList<KvLoadEntry> entries, KvFence fence,
        CancellationToken cancellationToken = default) =>
        Internal.BulkLoader.PutEachAsync(this, entries, fence, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.DeleteAsync"/>
    ValueTask<DeleteResult> DeleteAsync(KvBytes key, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.CompareAndSwapAsync"/>
    ValueTask<CompareAndSwapResult> CompareAndSwapAsync(KvBytes key, KvExpectation expected, KvBytes value,
        KvWriteOptions? options = null, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.CompareAndDeleteAsync"/>
    ValueTask<CompareAndSwapResult> CompareAndDeleteAsync(KvBytes key, KvExpectation expected,
        KvWriteOptions? options = null, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.IncrementAsync"/>
    ValueTask<IncrementResult> IncrementAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.ScanAsync"/>
    IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.CountAsync"/>
    Task<long> CountAsync(KvRange range, KvScanOptions? options = null, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.QueryAsync"/>
    Task<KvQueryResult> QueryAsync(KvRange range, KvQueryOptions? options = null,
        CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(QueryAsync)}.");

    /// <inheritdoc cref="KvKeyspace.CompactAsync"/>
    Task CompactAsync(ulong revision, KvBytes key = default, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(CompactAsync)}.");

    /// <inheritdoc cref="KvKeyspace.GetRevisionBoundsAsync"/>
    Task<KvRevisionBounds> GetRevisionBoundsAsync(KvBytes key = default,
        CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(GetRevisionBoundsAsync)}.");

    /// <inheritdoc cref="KvKeyspace.WatchAsync"/>
    IAsyncEnumerable<KvWatchBatch> WatchAsync(KvRange range, KvWatchOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvKeyspace.Transaction"/>
    KvTransaction Transaction();

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    Task<T> RunAsync<T>(Func<IKvTransactionContext, Task<T>> body, KvRunOptions? options = null,
        CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(RunAsync)}.");

    /// <inheritdoc cref="KvKeyspace.SnapshotAsync"/>
    Task<IKvSnapshot> SnapshotAsync(IEnumerable<KvRange>? ranges = null, KvSnapshotOptions? options = null,
        CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(SnapshotAsync)}.");
}
