using KvStore.Client;

namespace KvStore.Collections.Internal;

/// <summary>Reads pages of records by their primary key or by a client-side index.</summary>
internal sealed class CollectionReader<T>(IKvOperations keys, Schema<T> schema) where T : class
{
    private const int SnapshotsMax = 3;

    /// <param name="reader">The transaction or snapshot, or null to take a snapshot.</param>
    public Task<KvPage<T>> ListAsync(IKvReader? reader, KvCollectionQuery query, CancellationToken cancellationToken) =>
        ReadAsync(reader, [query.PrefixIn(schema.Records).Range], async state =>
        {
            var page = await query.ScanAsync(state, schema.Records, cancellationToken).ConfigureAwait(false);
            return new([.. page.Items.Select(schema.RecordOf)], page.NextCursor);
        }, cancellationToken);

    /// <param name="reader">The transaction or snapshot, or null to take a snapshot.</param>
    public Task<KvPage<T>> QueryAsync(IKvReader? reader, KvIndex<T> index, KvCollectionQuery query,
        CancellationToken cancellationToken) => ReadAsync(reader,
        [schema.CatalogKey.Range, query.PrefixIn(schema.EntriesOf(index.Name)).Range, schema.Records.Range],
        state => ReadIndexAsync(state, index, query, cancellationToken), cancellationToken);

    private async Task<KvPage<T>> ReadAsync(IKvReader? reader, KvRange[] ranges, Func<IKvReader, Task<KvPage<T>>> read,
        CancellationToken cancellationToken)
    {
        if (reader is not null)
            return await read(await keys.JoinAsync(reader, cancellationToken).ConfigureAwait(false))
                .ConfigureAwait(false);
        for (var taken = 1; ; taken++)
        {
            IKvSnapshot? snapshot = null;
            try
            {
                snapshot = await keys.SnapshotAsync(ranges, null, cancellationToken).ConfigureAwait(false);
                return await read(snapshot).ConfigureAwait(false);
            }
            catch (Exception e) when (snapshot is null && e is NotSupportedException or KvPermissionDeniedException)
            {
                // A transaction also serves a wrapper without snapshots, and a user who may read only some records.
                return await keys.RunAsync(transaction => read(transaction), cancellationToken).ConfigureAwait(false);
            }
            catch (KvCompactedException) when (taken < SnapshotsMax)
            {
                // A merge or a compaction has discarded the snapshot's history, so take another one.
                continue;
            }
        }
    }

    /// <summary>
    /// Queries a client-side index with three reads in sequence. Applications that need faster lookups adopt the
    /// cluster's indexes, which take one call.
    /// </summary>
    private async Task<KvPage<T>> ReadIndexAsync(IKvReader reader, KvIndex<T> index, KvCollectionQuery query,
        CancellationToken cancellationToken)
    {
        var catalog = await schema.ReadCatalogAsync(reader, cancellationToken).ConfigureAwait(false);
        if (schema.StateOf(index, catalog) != IndexState.Ready)
            throw new KvPreconditionFailedException(
                $"{schema.Describe(index.Name)} has not been built completely. Call BuildIndexesAsync.");
        var page = await query.ScanAsync(reader, schema.EntriesOf(index.Name), cancellationToken).ConfigureAwait(false);
        var records = await reader.GetAsync(page.Items.Select(entry => entry.Value), cancellationToken)
            .ConfigureAwait(false);
        return new([.. page.Items.Zip(records, Verify)], page.NextCursor);

        T Verify(KvEntry entry, KvEntry? stored) =>
            stored is { } found && schema.RecordOf(found) is var record
                && schema.EntryOf(index, found.Key, record) == entry.Key
                ? record
                : throw new KvPreconditionFailedException(
                    $"{schema.Describe(index.Name)} does not match the record '{entry.Value}'. Either its fields were "
                    + "changed without renaming it, or the record was written without the collection. Call "
                    + "DropIndexAsync and then BuildIndexesAsync.");
    }
}
