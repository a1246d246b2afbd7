namespace KvStore.Client;

/// <summary>
/// The reads that a snapshot (<see cref="IKvSnapshot"/>) and a running transaction
/// (<see cref="Transactions.IKvTransactionContext"/>) share. <see cref="KvReaderExtensions"/> adds convenience
/// overloads. Later versions may add members with default implementations.
/// </summary>
public interface IKvReader
{
    /// <inheritdoc cref="KvClient.Serializer"/>
    IKvSerializer Serializer => KvJsonSerializer.Default;

    /// <summary>Reads a key.</summary>
    /// <returns>The entry, or null if the key does not exist.</returns>
    ValueTask<KvEntry?> GetAsync(KvBytes key, CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads an interval of keys in key order, and fetches pages as the caller enumerates.
    /// <see cref="KvScanOptions.Consistency"/> is ignored.
    /// </summary>
    IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <summary>Counts the keys in an interval without fetching their values.</summary>
    Task<long> CountAsync(KvRange range, CancellationToken cancellationToken = default);
}
