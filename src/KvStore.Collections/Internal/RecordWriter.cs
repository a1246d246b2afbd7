using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Collections.Internal;

/// <summary>
/// Writes a record together with its index entries. A write that throws leaves the records and indexes in the
/// transaction as they were, because the body may catch the exception and commit.
/// </summary>
internal sealed class RecordWriter<T>(Schema<T> schema) where T : class
{
    /// <summary>
    /// Runs the writes of one transaction one at a time. Otherwise two concurrent writes of its body could both find a
    /// unique value free, or both remove the entries of the same old record.
    /// </summary>
    private static readonly ConditionalWeakTable<IKvTransactionContext, SemaphoreSlim> Gates = [];

    public async Task StoreAsync(IKvTransactionContext transaction, T record, ExistingRecord existing,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(record);
        var (key, value) = (schema.KeyOf(schema.PrimaryKeyOf(record)), schema.Serialize(record));
        // Later writes compute the entries to remove from the stored value. Computing the new entries from that value,
        // too, keeps both equal even if serialization loses or changes a field.
        record = schema.Deserialize(new KvEntry(key, value, 0, 0, 0, KvLeaseId.None));
        await WriteAsync(transaction, key, record, value, existing, cancellationToken).ConfigureAwait(false);
    }

    public Task<bool> DeleteAsync(IKvTransactionContext transaction, KvKeyPart[] primaryKey,
        CancellationToken cancellationToken) =>
        WriteAsync(transaction, schema.KeyOf(primaryKey), null, null, ExistingRecord.Replace, cancellationToken);

    /// <summary>Stores a record, or deletes it if it is null. Returns whether the key had a record before.</summary>
    private async Task<bool> WriteAsync(IKvTransactionContext transaction, KvBytes key, T? record, KvBytes? value,
        ExistingRecord existing, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        // The transaction caches its reads, so this one batch saves the round trips of the reads below.
        var uniqueEntries = schema.Indexes.Where(index => index.IsUnique)
            .Select(index => schema.EntryOf(index, key, record)).OfType<KvBytes>();
        KvBytes[] needed = [key, schema.CatalogKey, .. uniqueEntries];
        await transaction.GetAsync(needed, cancellationToken).ConfigureAwait(false);

        var gate = Gates.GetValue(transaction, _ => new SemaphoreSlim(1));
        await gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            var catalog = await schema.ReadCatalogAsync(transaction, cancellationToken).ConfigureAwait(false);
            var indexes = schema.MaintainedIndexes(catalog);
            var stored = await transaction.GetAsync(key, cancellationToken).ConfigureAwait(false);
            if (stored is not null && record is not null && existing == ExistingRecord.Refuse)
                throw schema.DuplicateKey(schema.PrimaryKeyOf(record));
            var old = stored is { } entry && indexes.Count > 0 ? schema.Deserialize(entry) : null;
            List<Change> changes = [new(key, stored?.Value, value)];
            if (!catalog.IsStored) changes.Add(new(schema.CatalogKey, null, catalog.ToBytes()));
            foreach (var index in indexes)
            {
                var (removed, added) = (schema.EntryOf(index, key, old), schema.EntryOf(index, key, record));
                if (removed == added) continue;
                // While a unique index is being built, the old value's entry can belong to a duplicate of this record.
                if (removed is { } before && await OtherOwnerAsync(index, before).ConfigureAwait(false) is null)
                    changes.Add(new(before, key, null));
                if (added is not { } after) continue;
                if (await OtherOwnerAsync(index, after).ConfigureAwait(false) is { } owner)
                    throw schema.DuplicateEntry(index, key, record!, owner.Value);
                changes.Add(new(after, null, key));
            }
            ApplyAllOrNone(transaction, changes);
            return stored is not null;
        }
        finally
        {
            gate.Release();
        }

        async Task<KvEntry?> OtherOwnerAsync(KvIndex<T> index, KvBytes entry) =>
            index.IsUnique && await transaction.GetAsync(entry, cancellationToken).ConfigureAwait(false) is { } found
                && found.Value != key ? found : null;
    }

    /// <summary>Buffers the changes, and reverts them if one is refused because a key or value is too long.</summary>
    private static void ApplyAllOrNone(IKvTransactionContext transaction, List<Change> changes)
    {
        var applied = 0;
        try
        {
            for (; applied < changes.Count; applied++) Set(changes[applied].Key, changes[applied].After);
        }
        catch (KvException)
        {
            foreach (var change in changes.Take(applied)) Set(change.Key, change.Before);
            throw;
        }

        void Set(KvBytes key, KvBytes? value)
        {
            if (value is { } bytes) transaction.Put(key, bytes);
            else transaction.Delete(key);
        }
    }

    /// <summary>The old and the new value of a key, where null means that the key does not exist.</summary>
    private readonly record struct Change(KvBytes Key, KvBytes? Before, KvBytes? After);
}
