using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Collections.Internal;

/// <summary>
/// Writes a record together with its index entries. If a write throws, it leaves the transaction's records and indexes
/// as they were, because the transaction's body may catch the exception and still commit.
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
        // Compute the index entries from the record as it will be read back, not from the caller's object. A later
        // write uses the stored value to find the entries to remove, so both computations must agree even if
        // serialization loses or changes a field.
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
        // Prefetch the record, the catalog and the unique index entries in one batch. The transaction caches its reads,
        // so reading them again below needs no round trips.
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
            List<KvBytes> oldEntries = [], newEntries = [];
            foreach (var index in indexes)
            {
                var added = schema.EntryOf(index, key, record);
                var isBuilding = schema.StateOf(index, catalog) == IndexState.Building;
                var removed = await OldEntryAsync(index, isBuilding, old, added).ConfigureAwait(false);
                if (removed == added) continue;
                if (removed is { } before) oldEntries.Add(before);
                if (added is not { } after) continue;
                if (index.IsUnique && await OwnerAsync(after).ConfigureAwait(false) is { } owner && owner != key)
                    throw schema.DuplicateEntry(index, key, record!, owner);
                newEntries.Add(after);
            }
            WriteAllOrNone(transaction, key, value, newEntries);
            foreach (var oldEntry in oldEntries) transaction.Delete(oldEntry);
            if (!catalog.IsStored) transaction.Put(schema.CatalogKey, catalog.ToBytes());
            return stored is not null;
        }
        finally
        {
            gate.Release();
        }

        async Task<KvBytes?> OwnerAsync(KvBytes entry) =>
            (await transaction.GetAsync(entry, cancellationToken).ConfigureAwait(false))?.Value;

        // Returns the index entry of the old record, or null if that record has no entry to delete. While the index is
        // being built, the entry may belong to another record with the same unique value, or the old record may be
        // invalid for the index. Both cases return null, so that the application can still change or delete the record.
        async Task<KvBytes?> OldEntryAsync(KvIndex<T> index, bool isBuilding, T? old, KvBytes? added)
        {
            try
            {
                if (schema.EntryOf(index, key, old) is not { } entry) return null;
                if (entry == added || !(isBuilding || index.IsUnique)) return entry;
                if (await OwnerAsync(entry).ConfigureAwait(false) == key) return entry;
                return null;
            }
            catch (KvInvalidArgumentException) when (isBuilding)
            {
                return null;
            }
        }
    }

    /// <summary>
    /// Adds the new index entries and then the record to the transaction's buffered writes. If the transaction refuses
    /// a key or the value as too long, the index entries are removed again.
    /// </summary>
    private static void WriteAllOrNone(IKvTransactionContext transaction, KvBytes key, KvBytes? value,
        List<KvBytes> entries)
    {
        var written = 0;
        try
        {
            for (; written < entries.Count; written++) transaction.Put(entries[written], key);
            if (value is { } bytes) transaction.Put(key, bytes);
            else transaction.Delete(key);
        }
        catch (KvException)
        {
            foreach (var entry in entries.Take(written)) transaction.Delete(entry);
            throw;
        }
    }
}
