using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Collections.Internal;

namespace KvStore.Collections;

/// <summary>
/// Records of one type with a primary key and indexes, which every write maintains in the same transaction. The object
/// holds only the declaration and is thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// A record is stored under <c>KvKey.Of(name, primaryKey…)</c>, where it can also be read and watched directly. Write
/// it only through a collection, because other writes bypass the indexes. All other keys start with the name and a dot.
/// </para>
/// <para>
/// Each call is strictly serializable. The overloads with a transaction or a snapshot need one of the same keyspace and
/// prefix as the collection.
/// </para>
/// </remarks>
public sealed class KvCollection<T> where T : class
{
    private readonly IKvOperations _keys;
    private readonly Schema<T> _schema;
    private readonly RecordWriter<T> _writer;
    private readonly IndexBuilder<T> _builder;

    /// <summary>
    /// Declares a collection without contacting the cluster. The first write to a new collection creates its indexes.
    /// An index that is declared later takes effect only through <see cref="BuildIndexesAsync"/>.
    /// </summary>
    /// <param name="keys">The client or keyspace, whose serializer converts the records.</param>
    /// <param name="name">The name, which consists of ASCII letters, digits, <c>-</c> and <c>_</c>.</param>
    /// <param name="primaryKey">Returns the fields that identify a record, such as <c>user => [user.Id]</c>.</param>
    /// <param name="indexes">The indexes.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid, or two indexes have the same name.</exception>
    public KvCollection(IKvOperations keys, string name, Func<T, KvKeyPart[]> primaryKey, params KvIndex<T>[] indexes)
    {
        ArgumentNullException.ThrowIfNull(keys);
        ArgumentNullException.ThrowIfNull(primaryKey);
        ArgumentNullException.ThrowIfNull(indexes);
        _keys = keys;
        _schema = new Schema<T>(keys, Names.Validate(name, "a collection"), primaryKey, indexes);
        _writer = new RecordWriter<T>(_schema);
        _builder = new IndexBuilder<T>(keys, _schema);
    }

    /// <summary>Returns the record with a primary key, or null if there is none.</summary>
    public ValueTask<T?> GetAsync(KvKeyPart[] primaryKey, CancellationToken cancellationToken = default) =>
        _keys.GetValueAsync<T>(_schema.KeyOf(primaryKey), cancellationToken);

    /// <inheritdoc cref="GetAsync(KvKeyPart[], CancellationToken)"/>
    public async ValueTask<T?> GetAsync(IKvReader reader, KvKeyPart[] primaryKey,
        CancellationToken cancellationToken = default) =>
        await reader.GetAsync(_schema.KeyOf(primaryKey), cancellationToken).ConfigureAwait(false) is { } entry
            ? _schema.Deserialize(entry) : null;

    /// <summary>Stores a record, and replaces any record with the same primary key.</summary>
    /// <exception cref="KvUniqueViolationException">Another record has the same value in a unique index.</exception>
    /// <exception cref="KvPreconditionFailedException">The stored collection has an index that this declaration lacks,
    /// so the write could not maintain it.</exception>
    public Task PutAsync(T record, CancellationToken cancellationToken = default) =>
        _keys.RunAsync(transaction => PutAsync(transaction, record, cancellationToken), cancellationToken);

    /// <inheritdoc cref="PutAsync(T, CancellationToken)"/>
    public Task PutAsync(IKvTransactionContext transaction, T record, CancellationToken cancellationToken = default) =>
        _writer.StoreAsync(transaction, record, ExistingRecord.Replace, cancellationToken);

    /// <summary>Stores a new record.</summary>
    /// <exception cref="KvUniqueViolationException">Another record has the same primary key, or the same value in a
    /// unique index.</exception>
    /// <exception cref="KvPreconditionFailedException">The stored collection has an index that this declaration lacks.
    /// </exception>
    public Task InsertAsync(T record, CancellationToken cancellationToken = default) =>
        _keys.RunAsync(transaction => InsertAsync(transaction, record, cancellationToken), cancellationToken);

    /// <inheritdoc cref="InsertAsync(T, CancellationToken)"/>
    public Task InsertAsync(IKvTransactionContext transaction, T record,
        CancellationToken cancellationToken = default) =>
        _writer.StoreAsync(transaction, record, ExistingRecord.Refuse, cancellationToken);

    /// <summary>Deletes the record with a primary key, and returns whether it existed.</summary>
    /// <exception cref="KvPreconditionFailedException">The stored collection has an index that this declaration lacks.
    /// </exception>
    public Task<bool> DeleteAsync(KvKeyPart[] primaryKey, CancellationToken cancellationToken = default) =>
        _keys.RunAsync(transaction => DeleteAsync(transaction, primaryKey, cancellationToken), cancellationToken);

    /// <inheritdoc cref="DeleteAsync(KvKeyPart[], CancellationToken)"/>
    public Task<bool> DeleteAsync(IKvTransactionContext transaction, KvKeyPart[] primaryKey,
        CancellationToken cancellationToken = default) =>
        _writer.DeleteAsync(transaction, primaryKey, cancellationToken);

    /// <summary>Returns the first record with the given leading fields in an index, or null if there is none.</summary>
    /// <inheritdoc cref="QueryAsync(KvIndex{T}, KvCollectionQuery?, CancellationToken)" path="/exception"/>
    public Task<T?> FindAsync(KvIndex<T> index, KvKeyPart[] values, CancellationToken cancellationToken = default) =>
        _keys.RunAsync(transaction => FindAsync(transaction, index, values, cancellationToken), cancellationToken);

    /// <inheritdoc cref="FindAsync(KvIndex{T}, KvKeyPart[], CancellationToken)"/>
    public async Task<T?> FindAsync(IKvReader reader, KvIndex<T> index, KvKeyPart[] values,
        CancellationToken cancellationToken = default)
    {
        var query = new KvCollectionQuery { Equal = values, Size = 1 };
        var page = await QueryAsync(reader, index, query, cancellationToken).ConfigureAwait(false);
        return page.Items is [var record] ? record : null;
    }

    /// <summary>Reads a page of an index, and fetches its records in one batch.</summary>
    /// <exception cref="KvInvalidArgumentException">The index is not declared, or the query or its cursor is invalid.
    /// </exception>
    /// <exception cref="KvPreconditionFailedException">The index has not been built completely, or it does not match
    /// the records.</exception>
    public Task<KvPage<T>> QueryAsync(KvIndex<T> index, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default) =>
        _keys.RunAsync(transaction => QueryAsync(transaction, index, query, cancellationToken), cancellationToken);

    /// <inheritdoc cref="QueryAsync(KvIndex{T}, KvCollectionQuery?, CancellationToken)"/>
    public async Task<KvPage<T>> QueryAsync(IKvReader reader, KvIndex<T> index, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default)
    {
        index = _schema.Declared(index);
        var catalog = await _schema.ReadCatalogAsync(reader, cancellationToken).ConfigureAwait(false);
        if (_schema.StateOf(index, catalog) != IndexState.Ready)
            throw new KvPreconditionFailedException(
                $"{_schema.Describe(index.Name)} has not been built completely. Call BuildIndexesAsync.");
        var page = await (query ?? new()).ScanAsync(reader, _schema.EntriesOf(index.Name), cancellationToken)
            .ConfigureAwait(false);
        var records = await reader.GetAsync(page.Items.Select(entry => entry.Value), cancellationToken)
            .ConfigureAwait(false);
        return new([.. page.Items.Zip(records, Verify)], page.NextCursor);

        T Verify(KvEntry entry, KvEntry? stored) =>
            stored is { } found && _schema.Deserialize(found) is var record
                && _schema.EntryOf(index, found.Key, record) == entry.Key
                ? record
                : throw new KvPreconditionFailedException(
                    $"{_schema.Describe(index.Name)} does not match the record '{entry.Value}'. Either its fields were "
                    + "changed without renaming it, or the record was written without the collection. Call "
                    + "DropIndexAsync and then BuildIndexesAsync.");
    }

    /// <summary>Reads a page of records by their primary key.</summary>
    /// <exception cref="KvInvalidArgumentException">The query or its cursor is invalid.</exception>
    // The priority makes a target-typed `new()` mean a query and not a reader.
    [OverloadResolutionPriority(1)]
    public Task<KvPage<T>> ListAsync(KvCollectionQuery? query = null, CancellationToken cancellationToken = default) =>
        _keys.RunAsync(transaction => ListAsync(transaction, query, cancellationToken), cancellationToken);

    /// <inheritdoc cref="ListAsync(KvCollectionQuery?, CancellationToken)"/>
    public async Task<KvPage<T>> ListAsync(IKvReader reader, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default)
    {
        var page = await (query ?? new()).ScanAsync(reader, _schema.Records, cancellationToken).ConfigureAwait(false);
        return new([.. page.Items.Select(_schema.Deserialize)], page.NextCursor);
    }

    /// <summary>
    /// Builds the declared indexes that are not complete, while the collection stays in use. From the start of an
    /// index's build, writers that do not declare the index are refused. Progress is stored every 100 records, so any
    /// process can resume an interrupted build, and concurrent calls are safe.
    /// </summary>
    /// <exception cref="KvUniqueViolationException">Two stored records have the same value in a unique index. Change
    /// or delete one of them and call this method again, or drop the index.</exception>
    /// <exception cref="KvInvalidArgumentException">The index cannot hold a stored record, for example because a field
    /// is null or too long. Change or delete the record and call this method again.</exception>
    /// <exception cref="KvPreconditionFailedException">The index was dropped during its build.</exception>
    public async Task BuildIndexesAsync(CancellationToken cancellationToken = default)
    {
        foreach (var index in _schema.Indexes)
            await _builder.BuildAsync(index, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Removes a stored index, if it exists, so that writers no longer need to declare it. The index does not have to
    /// be declared. Its entries are deleted in steps, so repeat the call after an interruption.
    /// </summary>
    public Task DropIndexAsync(string name, CancellationToken cancellationToken = default) =>
        _builder.DropAsync(Names.Validate(name, "an index"), cancellationToken);
}
