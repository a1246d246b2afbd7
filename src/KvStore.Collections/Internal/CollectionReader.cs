using KvStore.Client;

namespace KvStore.Collections.Internal;

/// <summary>Reads pages of records by their primary key.</summary>
internal sealed class CollectionReader<T>(IKvOperations keys, Schema<T> schema) where T : class
{
    private const int SnapshotsMax = 3;

    /// <param name="reader">The transaction or snapshot, or null to take a snapshot.</param>
    public async Task<KvPage<T>> ListAsync(IKvReader? reader, KvCollectionQuery query,
        CancellationToken cancellationToken)
    {
        if (reader is not null)
            return await ReadAsync(await keys.JoinAsync(reader, cancellationToken).ConfigureAwait(false))
                .ConfigureAwait(false);

        KvRange[] ranges = [query.PrefixIn(schema.Records).Range];
        for (var taken = 1; ; taken++)
        {
            IKvSnapshot? snapshot = null;
            try
            {
                snapshot = await keys.SnapshotAsync(ranges, null, cancellationToken).ConfigureAwait(false);
                return await ReadAsync(snapshot).ConfigureAwait(false);
            }
            catch (Exception e) when (snapshot is null && e is NotSupportedException or KvPermissionDeniedException)
            {
                // A transaction also serves a wrapper without snapshots, and a user who may read only some records.
                return await keys.RunAsync(transaction => ReadAsync(transaction), cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (KvCompactedException) when (taken < SnapshotsMax)
            {
                // A merge or a compaction has discarded the snapshot's history, so take another one.
                continue;
            }
        }

        async Task<KvPage<T>> ReadAsync(IKvReader state)
        {
            var page = await query.ScanAsync(state, schema.Records, cancellationToken).ConfigureAwait(false);
            return new([.. page.Items.Select(schema.RecordOf)], page.NextCursor);
        }
    }
}
