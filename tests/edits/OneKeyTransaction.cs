using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Edits;

/// <summary>A fake transaction that keeps one value in memory. An edit needs only a get and a put.</summary>
internal sealed class OneKeyTransaction(KvBytes stored) : IKvTransactionContext
{
    public KvBytes Value { get; private set; } = stored;

    public int Attempt => 1;

    public ValueTask<KvEntry?> GetAsync(KvBytes key, CancellationToken cancellationToken) =>
        new(new KvEntry(key, Value, 1, 1, 1, KvLeaseId.None));

    public void Put(KvBytes key, KvBytes value, KvWriteOptions? options) => Value = value;

    public void Delete(KvBytes key) => throw new NotSupportedException();

    public void Delete(KvRange range) => throw new NotSupportedException();

    public IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options,
        CancellationToken cancellationToken) => throw new NotSupportedException();

    public Task<long> CountAsync(KvRange range, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public ValueTask<long> IncrementAsync(KvBytes key, long delta, KvWriteOptions? options,
        CancellationToken cancellationToken) => throw new NotSupportedException();
}
