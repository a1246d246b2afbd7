using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Collections.Internal;

/// <summary>
/// Builds and drops client-side indexes in steps. Each step is a transaction that first reads the index's state, so
/// steps of several processes can interleave in any order, and a process can stop after any step.
/// </summary>
/// <remarks>
/// A build first lists the index in the catalog. All later writes maintain the index, so the build only has to visit
/// each existing record once. It runs from the last key to the first, so that appended records cannot prolong it.
/// </remarks>
internal sealed class IndexBuilder<T>(IKvOperations keys, Schema<T> schema) where T : class
{
    private const int RecordsPerStep = 100, DeletionsPerStep = 1000;

    public async Task BuildAsync(KvIndex<T> index, CancellationToken cancellationToken)
    {
        await RepeatAsync((transaction, catalog) => RegisterAsync(transaction, catalog, index, cancellationToken),
            cancellationToken).ConfigureAwait(false);
        await RepeatAsync((transaction, catalog) => AddEntriesAsync(transaction, catalog, index, cancellationToken),
            cancellationToken).ConfigureAwait(false);
    }

    public async Task DropAsync(string index, CancellationToken cancellationToken)
    {
        await RepeatAsync((transaction, catalog) =>
        {
            if (catalog.Indexes.TryGetValue(index, out var stored))
                Store(transaction, catalog, index, stored with { State = IndexState.Dropping });
            return Task.FromResult(true);
        }, cancellationToken).ConfigureAwait(false);
        await RepeatAsync((transaction, catalog) => DeleteEntriesAsync(transaction, catalog, index, cancellationToken),
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Runs a step in one transaction after another, until it returns true.</summary>
    private async Task RepeatAsync(Func<IKvTransactionContext, Catalog, Task<bool>> step,
        CancellationToken cancellationToken)
    {
        for (var isDone = false; !isDone;)
        {
            isDone = await keys.RunAsync(async transaction =>
            {
                var catalog = await schema.ReadCatalogAsync(transaction, cancellationToken).ConfigureAwait(false);
                if (!catalog.IsStored) transaction.Put(schema.CatalogKey, catalog.ToBytes());
                return await step(transaction, catalog).ConfigureAwait(false);
            }, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Lists the index in the catalog, after finishing any interrupted drop of the same name.</summary>
    private async Task<bool> RegisterAsync(IKvTransactionContext transaction, Catalog catalog, KvIndex<T> index,
        CancellationToken cancellationToken)
    {
        if (!await DeleteEntriesAsync(transaction, catalog, index.Name, cancellationToken).ConfigureAwait(false))
            return false;
        if (schema.StateOf(index, catalog) is null)
            Store(transaction, catalog, index.Name, new CatalogEntry(index.IsUnique, IndexState.Building));
        return true;
    }

    private async Task<bool> AddEntriesAsync(IKvTransactionContext transaction, Catalog catalog, KvIndex<T> index,
        CancellationToken cancellationToken)
    {
        var state = schema.StateOf(index, catalog);
        if (state == IndexState.Ready) return true;
        if (state != IndexState.Building)
            throw new KvPreconditionFailedException($"{schema.Describe(index.Name)} was dropped during its build.");
        var cursor = await transaction.GetStringAsync(ProgressKey(index.Name), cancellationToken).ConfigureAwait(false);
        var query = new KvCollectionQuery { Order = KvScanOrder.Descending, Size = RecordsPerStep, Cursor = cursor };
        var page = await query.ScanAsync(transaction, schema.Records, cancellationToken).ConfigureAwait(false);
        var entries = (from stored in page.Items
                       let record = schema.Deserialize(stored)
                       let entry = schema.EntryOf(index, stored.Key, record)
                       where entry is not null
                       select (Entry: entry.Value, stored.Key, Record: record)).ToList();
        // Prefetch the index entries of all records in one batch. The transaction caches its reads, so the uniqueness
        // checks below need no round trip per record.
        if (index.IsUnique)
            await transaction.GetAsync(entries.Select(each => each.Entry), cancellationToken).ConfigureAwait(false);
        foreach (var (entry, key, record) in entries)
        {
            if (index.IsUnique
                && await transaction.GetAsync(entry, cancellationToken).ConfigureAwait(false) is { } owner
                && owner.Value != key)
                throw schema.DuplicateEntry(index, key, record, owner.Value);
            transaction.Put(entry, key);
        }
        if (page.NextCursor is { } next)
        {
            transaction.Put(ProgressKey(index.Name), next);
            return false;
        }
        Store(transaction, catalog, index.Name, new CatalogEntry(index.IsUnique, IndexState.Ready));
        return true;
    }

    private async Task<bool> DeleteEntriesAsync(IKvTransactionContext transaction, Catalog catalog, string index,
        CancellationToken cancellationToken)
    {
        if (catalog.Indexes.GetValueOrDefault(index)?.State != IndexState.Dropping) return true;
        var entries = schema.EntriesOf(index).Range;
        var keysOnly = new KvScanOptions { Content = KvScanContent.KeysOnly };
        var page = await transaction.ScanPageAsync(entries, DeletionsPerStep, null, keysOnly, cancellationToken)
            .ConfigureAwait(false);
        if (page.NextCursor is not null)
        {
            transaction.Delete(entries with { End = page.Items[^1].Key });
            return false;
        }
        transaction.Delete(entries);
        Store(transaction, catalog, index, null);
        return true;
    }

    /// <summary>
    /// Stores an index's new state in the catalog, or removes the index if the state is null. Also deletes the saved
    /// progress of the index's build.
    /// </summary>
    private void Store(IKvTransactionContext transaction, Catalog catalog, string index, CatalogEntry? stored)
    {
        if (stored is null) catalog.Indexes.Remove(index);
        else catalog.Indexes[index] = stored;
        transaction.Put(schema.CatalogKey, catalog.ToBytes());
        transaction.Delete(ProgressKey(index));
    }

    /// <summary>
    /// Returns the key that stores the cursor of an index's build. The cursor is not kept in the catalog, because every
    /// write reads the catalog and would conflict with each update of the cursor.
    /// </summary>
    private KvBytes ProgressKey(string index) => schema.CatalogKey.Append(index);
}
