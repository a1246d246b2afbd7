using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Collections.Internal;

/// <summary>
/// Detects and drops the stored indexes that packages up to 0.9.0 maintained in the client. This package does not
/// maintain them, so it writes records only when the catalog lists none in use.
/// </summary>
/// <remarks>
/// Those packages read the catalog in the transaction of each write, query and build step. A change of the catalog
/// therefore takes effect for all of them at once, and after the seal they cannot add an index.
/// </remarks>
internal sealed class ClientSideIndexes<T>(IKvOperations keys, Schema<T> schema) where T : class
{
    private const int DeletionsPerStep = 1000;

    private volatile bool _isChecked;
    private volatile bool _isCatalogDenied;

    /// <summary>Refuses the first write if an index is in use, and otherwise seals the catalog.</summary>
    public async ValueTask CheckAsync(CancellationToken cancellationToken)
    {
        if (_isChecked || schema.TenantPrefix is not null) return;

        try
        {
            var stored = await keys.GetAsync(schema.CatalogKey, null, cancellationToken).ConfigureAwait(false);
            var storesOnlyRecords = stored is null && schema.Indexes.Count > 0;
            if (!storesOnlyRecords) await SealAsync(stored, cancellationToken).ConfigureAwait(false);
            _isChecked = true;
        }
        catch (KvException e) when (e is KvPermissionDeniedException or KvQuotaExceededException)
        {
            // The write proceeds, because its user needs permissions only for the records, and a full keyspace must
            // accept deletions. The next write repeats the check.
            _isCatalogDenied = e is KvPermissionDeniedException;
        }
    }

    /// <summary>
    /// Ends the checks for a user who may access the records but not the catalog. A denial alone does not show that,
    /// because the user may still be waiting for a role.
    /// </summary>
    public void NoteAcceptedWrite()
    {
        if (_isCatalogDenied) _isChecked = true;
    }

    public async Task SealAsync(CancellationToken cancellationToken)
    {
        if (schema.TenantPrefix is not null) return;

        var stored = await keys.GetAsync(schema.CatalogKey, null, cancellationToken).ConfigureAwait(false);
        await SealAsync(stored, cancellationToken).ConfigureAwait(false);
    }

    public async Task<Dictionary<string, CatalogEntry>> ListAsync(CancellationToken cancellationToken)
    {
        if (schema.TenantPrefix is not null) return [];

        try
        {
            var stored = await keys.GetAsync(schema.CatalogKey, null, cancellationToken).ConfigureAwait(false);
            return Catalog.Parse(schema.CatalogKey, stored).Indexes;
        }
        catch (KvPermissionDeniedException)
        {
            // The cluster's indexes need no permission for the catalog, and this user could not drop any others.
            return [];
        }
    }

    /// <summary>Returns the stored indexes that have the names of declared ones.</summary>
    /// <exception cref="KvPreconditionFailedException">A replacement would admit duplicates.</exception>
    public async Task<List<string>> FindReplacedAsync(CancellationToken cancellationToken)
    {
        var stored = await ListAsync(cancellationToken).ConfigureAwait(false);
        var replacements = schema.Indexes.Where(index => stored.ContainsKey(index.Name)).ToList();

        foreach (var index in replacements)
        {
            if (!index.IsUnique && stored[index.Name] is { IsUnique: true, State: not IndexState.Dropping })
                throw new KvPreconditionFailedException(
                    $"{schema.Describe(index.Name)} is stored as a unique index, so its replacement would admit "
                    + "duplicates. Declare it with KvIndex.Unique, or use a new name and drop the old one.");
        }
        return [.. replacements.Select(index => index.Name)];
    }

    /// <summary>
    /// Drops an index in steps. Each step is a transaction that reads the index's state, so the steps of several
    /// processes can interleave, and a process can stop after any step.
    /// </summary>
    public async Task DropAsync(string index, CancellationToken cancellationToken)
    {
        await keys.RunAsync(transaction => RetireAsync(transaction, index, cancellationToken), cancellationToken)
            .ConfigureAwait(false);

        for (var isDone = false; !isDone;)
        {
            isDone = await keys.RunAsync(transaction => DeleteEntriesAsync(transaction, index, cancellationToken),
                cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task SealAsync(KvEntry? stored, CancellationToken cancellationToken)
    {
        while (true)
        {
            var catalog = Catalog.Parse(schema.CatalogKey, stored);
            if (catalog.Format == Catalog.SealedFormat) return;
            if (catalog.FindIndexInUse() is { } index)
                throw new KvPreconditionFailedException(
                    $"{schema.Describe(index)} is a client-side index, which this package does not maintain. To "
                    + "replace it, declare an index of the same name and call BuildIndexesAsync. To remove it, call "
                    + "DropIndexAsync on a collection that does not declare it.");

            var expected = stored is { } entry ? KvExpectation.Value(entry.Value) : KvExpectation.Absent;
            var result = await keys.CompareAndSwapAsync(schema.CatalogKey, expected,
                catalog.SealedIfUnused().ToBytes(), null, cancellationToken).ConfigureAwait(false);
            if (result.Swapped) return;
            stored = result.Current;
        }
    }

    /// <summary>Ends all use of an index before its first entry is deleted.</summary>
    private async Task RetireAsync(IKvTransactionContext transaction, string index, CancellationToken cancellationToken)
    {
        var catalog = await ReadCatalogAsync(transaction, cancellationToken).ConfigureAwait(false);
        if (!catalog.Indexes.TryGetValue(index, out var stored)) return;

        catalog.Indexes[index] = stored with { State = IndexState.Dropping };
        transaction.Put(schema.CatalogKey, catalog.SealedIfUnused().ToBytes());
        transaction.Delete(schema.BuildProgressOf(index));
    }

    /// <summary>Deletes some entries, and returns whether the index is gone.</summary>
    private async Task<bool> DeleteEntriesAsync(IKvTransactionContext transaction, string index,
        CancellationToken cancellationToken)
    {
        var catalog = await ReadCatalogAsync(transaction, cancellationToken).ConfigureAwait(false);
        if (catalog.Indexes.GetValueOrDefault(index)?.State != IndexState.Dropping) return true;

        var entries = schema.EntriesOf(index);
        var keysOnly = new KvScanOptions { Content = KvScanContent.KeysOnly };
        var page = await transaction.ScanPageAsync(entries, DeletionsPerStep, null, keysOnly, cancellationToken)
            .ConfigureAwait(false);
        if (page.NextCursor is not null)
        {
            transaction.Delete(entries with { End = page.Items[^1].Key });
            return false;
        }

        catalog.Indexes.Remove(index);
        transaction.Delete(entries);
        transaction.Put(schema.CatalogKey, catalog.ToBytes());
        return true;
    }

    private async Task<Catalog> ReadCatalogAsync(IKvTransactionContext transaction, CancellationToken cancellationToken)
    {
        var stored = await transaction.GetAsync(schema.CatalogKey, cancellationToken).ConfigureAwait(false);
        return Catalog.Parse(schema.CatalogKey, stored);
    }
}
