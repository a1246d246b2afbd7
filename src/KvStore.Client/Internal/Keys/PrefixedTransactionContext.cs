using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Keys;

/// <summary>A running transaction of a client that has a prefix.</summary>
internal sealed class PrefixedTransactionContext(IKvTransactionContext stored, KeyPrefix prefix)
    : PrefixedReader(stored, prefix), IKvTransactionContext, IValueReader, IKeyCreator
{
    public int Attempt => stored.Attempt;

    public void Put(KvBytes key, KvBytes value, KvWriteOptions? options = null) =>
        stored.Put(Prefix.Add(key), value, options);

    public bool TryAssumeMissing(KvBytes key) =>
        stored is IKeyCreator creator && creator.TryAssumeMissing(Prefix.Add(key));

    public void Delete(KvBytes key) => stored.Delete(Prefix.Add(key));

    public void Delete(KvRange range) => stored.Delete(Prefix.Add(CallOptionChecks.CheckDeletion(range)));

    public ValueTask<long> IncrementAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) =>
        stored.IncrementAsync(Prefix.Add(key), delta, options, cancellationToken);

    public ValueTask AddAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) =>
        stored.AddAsync(Prefix.Add(key), delta, options, cancellationToken);

    public ValueTask UpdateAsync(KvBytes key, KvUpdate update, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) =>
        stored.UpdateAsync(Prefix.Add(key), Prefix.Add(update), options, cancellationToken);

    public ValueTask<KvEntry?> GetWithoutMetadataAsync(KvBytes key, CancellationToken cancellationToken) =>
        Prefix.Strip(IValueReader.ReadAsync(stored, Prefix.Add(key), cancellationToken));
}
