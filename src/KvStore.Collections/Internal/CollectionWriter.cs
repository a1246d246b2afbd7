using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Collections.Internal;

/// <summary>Writes a record with one command, or in a transaction of the caller.</summary>
internal sealed class CollectionWriter<T>(IKvOperations keys, Schema<T> schema) where T : class
{
    /// <summary>
    /// Runs the writes of one transaction one at a time. Otherwise two concurrent inserts of its body could both find
    /// a primary key free.
    /// </summary>
    private static readonly ConditionalWeakTable<IKvTransactionContext, SemaphoreSlim> Gates = [];

    /// <param name="transaction">The transaction, or null for a write of its own.</param>
    public async Task StoreAsync(IKvTransactionContext? transaction, T record, ExistingRecord existing,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(record);
        var primaryKey = schema.PrimaryKeyOf(record);
        var key = schema.KeyOf(primaryKey);
        var value = schema.Serialize(record);

        if (transaction is not null)
        {
            await WriteAsync(transaction, key, (joined, exists) =>
            {
                if (exists && existing == ExistingRecord.Refuse) throw schema.DuplicateKey(primaryKey);
                joined.Put(key, value);
            }, cancellationToken).ConfigureAwait(false);
        }
        else if (existing == ExistingRecord.Replace)
        {
            await keys.PutAsync(key, value, null, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            var result = await keys.CompareAndSwapAsync(key, KvExpectation.Absent, value, null, cancellationToken)
                .ConfigureAwait(false);
            if (!result.Swapped) throw schema.DuplicateKey(primaryKey);
        }
    }

    /// <param name="transaction">The transaction, or null for a write of its own.</param>
    public async Task<bool> DeleteAsync(IKvTransactionContext? transaction, KvKeyPart[] primaryKey,
        CancellationToken cancellationToken)
    {
        var key = schema.KeyOf(primaryKey);
        return transaction is null
            ? (await keys.DeleteAsync(key, null, cancellationToken).ConfigureAwait(false)).Existed
            : await WriteAsync(transaction, key, (joined, _) => joined.Delete(key), cancellationToken)
                .ConfigureAwait(false);
    }

    public async Task<T?> EditAsync(IKvTransactionContext transaction, KvKeyPart[] primaryKey, Func<T, T> edit,
        CancellationToken cancellationToken)
    {
        var key = schema.KeyOf(primaryKey);
        return await keys.EditAsync<T>(transaction, key, Checked, cancellationToken).ConfigureAwait(false);

        T Checked(T record) => edit(record) is { } edited && schema.KeyOf(schema.PrimaryKeyOf(edited)) == key ? edited
            : throw new KvInvalidArgumentException("The function must return a record with the same primary key.");
    }

    /// <summary>Finds out whether a record exists, passes that to a write of its key, and returns it.</summary>
    private async Task<bool> WriteAsync(IKvTransactionContext transaction, KvBytes key,
        Action<IKvTransactionContext, bool> write, CancellationToken cancellationToken)
    {
        // The transaction caches its reads, so concurrent writes need no round trip while they hold the gate.
        var joined = await keys.JoinAsync(transaction, cancellationToken).ConfigureAwait(false);
        await joined.GetAsync(key, cancellationToken).ConfigureAwait(false);

        var gate = Gates.GetValue(transaction, _ => new SemaphoreSlim(1));
        await gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            var exists = await joined.GetAsync(key, cancellationToken).ConfigureAwait(false) is not null;
            write(joined, exists);
            return exists;
        }
        finally
        {
            gate.Release();
        }
    }
}
