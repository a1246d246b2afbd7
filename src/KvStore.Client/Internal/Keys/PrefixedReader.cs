namespace KvStore.Client.Internal.Keys;

/// <summary>Presents the stored keys of a reader relative to a prefix.</summary>
internal abstract class PrefixedReader(IKvReader stored, KeyPrefix prefix) : IKvReader
{
    public IKvSerializer Serializer => stored.Serializer;

    /// <summary>The same reader without the prefix.</summary>
    public IKvReader Stored => stored;

    protected KeyPrefix Prefix => prefix;

    public ValueTask<KvEntry?> GetAsync(KvBytes key, CancellationToken cancellationToken = default) =>
        prefix.Strip(stored.GetAsync(prefix.Add(key), cancellationToken));

    public IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default) =>
        prefix.Strip(stored.ScanAsync(prefix.Add(range), options, cancellationToken));

    public Task<long> CountAsync(KvRange range, CancellationToken cancellationToken = default) =>
        stored.CountAsync(prefix.Add(range), cancellationToken);
}
