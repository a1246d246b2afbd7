using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Collections.Internal;

namespace KvStore.Collections;

/// <summary>
/// Records of one type with a primary key and secondary indexes, which the cluster maintains on every write. The object
/// is thread-safe. Keep it, because its first write or query compares the declared indexes with those of the cluster.
/// </summary>
/// <remarks>
/// <para>
/// A record is stored under <c>KvKey.Of(name, primaryKey…)</c>, where any client can read, watch and write it. A call
/// that finds a record under any other key of the prefix throws <see cref="KvPreconditionFailedException"/>.
/// </para>
/// <para>
/// Each call is strictly serializable. The overloads with a transaction or a snapshot need one of the collection's
/// keyspace, and always use the collection's own prefix.
/// </para>
/// </remarks>
public sealed class KvCollection<T> where T : class
{
    private readonly IKvOperations _keys;
    private readonly Schema<T> _schema;
    private readonly CollectionReader<T> _reader;
    private readonly CollectionWriter<T> _writer;
    private readonly ServerIndexes<T> _server;
    private readonly ClientSideIndexes<T> _clientSide;
    private readonly ForeignKeys<T> _foreignKeys;
    /// <summary>The tenant to which queries are restricted, or null.</summary>
    private readonly string? _tenant;

    /// <summary>
    /// Declares a collection without contacting the cluster. <see cref="BuildIndexesAsync"/> creates its indexes.
    /// </summary>
    /// <param name="keys">The client or keyspace, whose serializer converts the records.</param>
    /// <param name="name">The name, which consists of ASCII letters, digits, <c>-</c> and <c>_</c>.</param>
    /// <param name="primaryKey">Returns the fields that identify a record, such as <c>user => [user.Id]</c>.</param>
    /// <param name="indexes">The indexes.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid, two indexes have the same name, or a field
    /// cannot be indexed.</exception>
    public KvCollection(IKvOperations keys, string name, Func<T, KvKeyPart[]> primaryKey, params KvIndex<T>[] indexes)
        : this(keys, Schema<T>.Declare(keys, name, primaryKey, indexes))
    {
    }

    internal KvCollection(IKvOperations keys, Schema<T> schema)
        : this(keys, schema, new ServerIndexes<T>(keys, schema), tenant: null)
    {
    }

    private KvCollection(IKvOperations keys, Schema<T> schema, ServerIndexes<T> server, string? tenant)
    {
        (_keys, _schema, _server, _tenant) = (keys, schema, server, tenant);
        _reader = new CollectionReader<T>(keys, schema);
        _writer = new CollectionWriter<T>(keys, schema);
        _clientSide = new ClientSideIndexes<T>(keys, schema);
        _foreignKeys = new ForeignKeys<T>(keys, schema);
    }

    /// <summary>Returns the record with a primary key, or null if there is none.</summary>
    public ValueTask<T?> GetAsync(KvKeyPart[] primaryKey, CancellationToken cancellationToken = default) =>
        ConfirmAsync(_keys.GetValueAsync<T>(_schema.KeyOf(primaryKey), cancellationToken), cancellationToken);

    /// <inheritdoc cref="GetAsync(KvKeyPart[], CancellationToken)"/>
    public async ValueTask<T?> GetAsync(IKvReader reader, KvKeyPart[] primaryKey,
        CancellationToken cancellationToken = default)
    {
        reader = await _keys.JoinAsync(reader, cancellationToken).ConfigureAwait(false);
        if (await reader.GetAsync(_schema.KeyOf(primaryKey), cancellationToken).ConfigureAwait(false) is { } entry)
            return _schema.Deserialize(entry);

        await _foreignKeys.CheckAsync(cancellationToken).ConfigureAwait(false);
        return null;
    }

    /// <summary>Stores a record, and replaces any record with the same primary key.</summary>
    /// <exception cref="KvUniqueViolationException">Another record has the same value in a unique index.</exception>
    /// <exception cref="KvPreconditionFailedException">The stored indexes differ from the declared ones, or an index
    /// cannot hold the record.</exception>
    public Task PutAsync(T record, CancellationToken cancellationToken = default) =>
        StoreAsync(null, record, ExistingRecord.Replace, cancellationToken);

    /// <inheritdoc cref="PutAsync(T, CancellationToken)"/>
    public Task PutAsync(IKvTransactionContext transaction, T record, CancellationToken cancellationToken = default) =>
        StoreAsync(NotNull(transaction), record, ExistingRecord.Replace, cancellationToken);

    /// <summary>Stores a new record.</summary>
    /// <exception cref="KvUniqueViolationException">Another record has the same primary key, or the same value in a
    /// unique index.</exception>
    /// <exception cref="KvPreconditionFailedException">The stored indexes differ from the declared ones, or an index
    /// cannot hold the record.</exception>
    public Task InsertAsync(T record, CancellationToken cancellationToken = default) =>
        StoreAsync(null, record, ExistingRecord.Refuse, cancellationToken);

    /// <inheritdoc cref="InsertAsync(T, CancellationToken)"/>
    public Task InsertAsync(IKvTransactionContext transaction, T record,
        CancellationToken cancellationToken = default) =>
        StoreAsync(NotNull(transaction), record, ExistingRecord.Refuse, cancellationToken);

    /// <summary>
    /// Changes a record, and keeps its TTL and the fields that <typeparamref name="T"/> does not declare. The function
    /// runs again after a conflict.
    /// </summary>
    /// <returns>The function's result, or null if there is no record with the primary key.</returns>
    /// <exception cref="KvInvalidArgumentException">The function has changed the primary key.</exception>
    /// <inheritdoc cref="PutAsync(T, CancellationToken)" path="/exception"/>
    public Task<T?> EditAsync(KvKeyPart[] primaryKey, Func<T, T> edit, CancellationToken cancellationToken = default) =>
        _keys.RunAsync(transaction => EditAsync(transaction, primaryKey, edit, cancellationToken), cancellationToken);

    /// <inheritdoc cref="EditAsync(KvKeyPart[], Func{T, T}, CancellationToken)"/>
    public async Task<T?> EditAsync(IKvTransactionContext transaction, KvKeyPart[] primaryKey, Func<T, T> edit,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(edit);
        await CheckWriteAsync(cancellationToken).ConfigureAwait(false);
        NotNull(transaction).ReportDuplicatesAs(ServerIndexes<T>.ViolationOf);

        var edited = await _writer.EditAsync(transaction, primaryKey, edit, cancellationToken).ConfigureAwait(false);
        _clientSide.NoteAcceptedWrite();
        return edited;
    }

    /// <summary>Deletes the record with a primary key, and returns whether it existed.</summary>
    /// <exception cref="KvPreconditionFailedException">The stored indexes differ from the declared ones.</exception>
    public Task<bool> DeleteAsync(KvKeyPart[] primaryKey, CancellationToken cancellationToken = default) =>
        RemoveAsync(null, primaryKey, cancellationToken);

    /// <inheritdoc cref="DeleteAsync(KvKeyPart[], CancellationToken)"/>
    public Task<bool> DeleteAsync(IKvTransactionContext transaction, KvKeyPart[] primaryKey,
        CancellationToken cancellationToken = default) =>
        RemoveAsync(NotNull(transaction), primaryKey, cancellationToken);

    /// <summary>Returns the first record with the given leading fields in an index, or null if there is none.</summary>
    /// <inheritdoc cref="QueryAsync(KvIndex{T}, KvCollectionQuery?, CancellationToken)" path="/exception"/>
    public Task<T?> FindAsync(KvIndex<T> index, KvKeyPart[] values, CancellationToken cancellationToken = default) =>
        FirstAsync(QueryAsync(index, Lookup(values), cancellationToken));

    /// <inheritdoc cref="FindAsync(KvIndex{T}, KvKeyPart[], CancellationToken)"/>
    public Task<T?> FindAsync(IKvReader reader, KvIndex<T> index, KvKeyPart[] values,
        CancellationToken cancellationToken = default) =>
        FirstAsync(QueryAsync(reader, index, Lookup(values), cancellationToken));

    /// <summary>
    /// Reads a page of an index. The page is consistent, and never conflicts with writes. It ends at 1,000 records or
    /// about 1 MiB, so it may be short and still have a cursor.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The index is not declared, or the query or its cursor is invalid.
    /// </exception>
    /// <exception cref="KvPreconditionFailedException">The index has not been built completely, or the stored indexes
    /// differ from the declared ones.</exception>
    public Task<KvPage<T>> QueryAsync(KvIndex<T> index, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default) => ReadPageAsync(null, index, query ?? new(), cancellationToken);

    /// <summary>Reads a page of an index in a transaction. A snapshot is refused.</summary>
    /// <inheritdoc cref="QueryAsync(KvIndex{T}, KvCollectionQuery?, CancellationToken)" path="/exception"/>
    public Task<KvPage<T>> QueryAsync(IKvReader reader, KvIndex<T> index, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default) =>
        ReadPageAsync(NotNull(reader), index, query ?? new(), cancellationToken);

    /// <summary>Counts the records that a query selects. Its order, size and cursor are ignored.</summary>
    /// <inheritdoc cref="QueryAsync(KvIndex{T}, KvCollectionQuery?, CancellationToken)" path="/exception"/>
    public Task<long> CountAsync(KvIndex<T> index, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default) =>
        CountRecordsAsync(null, _schema.Declared(index), query ?? new(), cancellationToken);

    /// <inheritdoc cref="CountAsync(KvIndex{T}, KvCollectionQuery?, CancellationToken)"/>
    public Task<long> CountAsync(IKvTransactionContext transaction, KvIndex<T> index, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default) =>
        CountRecordsAsync(NotNull(transaction), _schema.Declared(index), query ?? new(), cancellationToken);

    /// <summary>Reads a page of records by their primary key.</summary>
    /// <exception cref="KvInvalidArgumentException">The query or its cursor is invalid.</exception>
    // The priority makes a target-typed `new()` mean a query and not a reader.
    [OverloadResolutionPriority(1)]
    public Task<KvPage<T>> ListAsync(KvCollectionQuery? query = null, CancellationToken cancellationToken = default) =>
        _reader.ListAsync(null, query ?? new(), cancellationToken);

    /// <inheritdoc cref="ListAsync(KvCollectionQuery?, CancellationToken)"/>
    public Task<KvPage<T>> ListAsync(IKvReader reader, KvCollectionQuery? query = null,
        CancellationToken cancellationToken = default) =>
        _reader.ListAsync(NotNull(reader), query ?? new(), cancellationToken);

    /// <summary>
    /// Creates the declared indexes that do not exist, and waits until all are built, while the collection stays in
    /// use. Call it when the application starts. Repeated and concurrent calls are safe. If an index has the name of a
    /// stored client-side index, the client-side one is dropped as soon as the new one is ready.
    /// </summary>
    /// <exception cref="KvUniqueViolationException">Two stored records have the same value in a unique index. Change
    /// or delete one of them and call this method again, or drop the index.</exception>
    /// <exception cref="KvPreconditionFailedException">The name has another definition, the index was dropped during
    /// its build, it cannot hold a stored record, or it is not unique and would replace a unique one.</exception>
    /// <exception cref="KvInvalidArgumentException">A definition is invalid.</exception>
    public async Task BuildIndexesAsync(CancellationToken cancellationToken = default)
    {
        if (_schema.Indexes.Count == 0) return;
        var replaced = await _clientSide.FindReplacedAsync(cancellationToken).ConfigureAwait(false);

        foreach (var index in _schema.Indexes)
            await ReportDuplicateAsync(_server.CreateAsync(index, cancellationToken)).ConfigureAwait(false);

        // Until here, writes are refused unless they maintain the client-side indexes, which keep their values unique.
        foreach (var index in replaced)
            await _clientSide.DropAsync(index, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Removes a stored index if it exists, and keeps the records. The index does not have to be declared. Repeat the
    /// call after an interruption.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The name is invalid, or this object is the view of one tenant.
    /// </exception>
    public Task DropIndexAsync(string name, CancellationToken cancellationToken = default) => _tenant is null
        ? DropAsync(Names.Validate(name, "an index"), cancellationToken)
        : throw new KvInvalidArgumentException(
            $"{_schema.Describe(name)} cannot be dropped for one tenant. Call DropIndexAsync of the "
            + "KvTenantCollection to drop it for all tenants.");

    /// <summary>
    /// Permanently prevents earlier packages from adding client-side indexes. The call is not needed, because the first
    /// write to a collection without indexes does the same.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">A client-side index is stored.</exception>
    public Task SealAsync(CancellationToken cancellationToken = default) => _clientSide.SealAsync(cancellationToken);

    /// <summary>Returns a view that shares the declaration, and the check of the indexes, with this object.</summary>
    /// <param name="keys">A client whose prefix ends with the tenant.</param>
    /// <param name="tenant">The tenant.</param>
    internal KvCollection<T> ViewOf(IKvOperations keys, string tenant) => new(keys, _schema, _server, tenant);

    private async ValueTask CheckWriteAsync(CancellationToken cancellationToken)
    {
        await _server.CheckAsync(cancellationToken).ConfigureAwait(false);
        await _foreignKeys.CheckAsync(cancellationToken).ConfigureAwait(false);
        await _clientSide.CheckAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>A record that seems to be missing may be stored under another key.</summary>
    private async ValueTask<T?> ConfirmAsync(ValueTask<T?> read, CancellationToken cancellationToken)
    {
        var record = await read.ConfigureAwait(false);
        if (record is null) await _foreignKeys.CheckAsync(cancellationToken).ConfigureAwait(false);
        return record;
    }

    private async Task<long> CountRecordsAsync(IKvTransactionContext? transaction, KvIndex<T> index,
        KvCollectionQuery query, CancellationToken cancellationToken)
    {
        var count = await _server.CountAsync(transaction, index, _tenant, query, cancellationToken)
            .ConfigureAwait(false);
        if (count == 0 || !await _foreignKeys.AnyAsync(cancellationToken).ConfigureAwait(false)) return count;

        // Only the pages of the index show whether the count includes a foreign key, and they refuse it.
        string? cursor = null;
        do
        {
            var page = await ReadPageAsync(transaction, index, query.LargestPageAt(cursor), cancellationToken)
                .ConfigureAwait(false);
            cursor = page.NextCursor;
        }
        while (cursor is not null);
        return count;
    }

    private async Task DropAsync(string name, CancellationToken cancellationToken)
    {
        // While a client-side index is being replaced, both have the name, and the declaration shows which is meant.
        var isClientSide = _schema.Indexes.All(index => index.Name != name)
            && (await _clientSide.ListAsync(cancellationToken).ConfigureAwait(false)).ContainsKey(name);

        if (isClientSide) await _clientSide.DropAsync(name, cancellationToken).ConfigureAwait(false);
        else await _server.DropAsync(name, cancellationToken).ConfigureAwait(false);
    }

    private async Task StoreAsync(IKvTransactionContext? transaction, T record, ExistingRecord existing,
        CancellationToken cancellationToken)
    {
        await CheckWriteAsync(cancellationToken).ConfigureAwait(false);
        await ReportDuplicateAsync(_writer.StoreAsync(transaction, record, existing, cancellationToken))
            .ConfigureAwait(false);
        transaction?.ReportDuplicatesAs(ServerIndexes<T>.ViolationOf);
        _clientSide.NoteAcceptedWrite();
    }

    private async Task<bool> RemoveAsync(IKvTransactionContext? transaction, KvKeyPart[] primaryKey,
        CancellationToken cancellationToken)
    {
        await CheckWriteAsync(cancellationToken).ConfigureAwait(false);
        var existed = await _writer.DeleteAsync(transaction, primaryKey, cancellationToken).ConfigureAwait(false);
        _clientSide.NoteAcceptedWrite();
        return existed;
    }

    private async Task<KvPage<T>> ReadPageAsync(IKvReader? reader, KvIndex<T> index, KvCollectionQuery query,
        CancellationToken cancellationToken) =>
        await _server.QueryAsync(reader, _schema.Declared(index), _tenant, query, cancellationToken)
            .ConfigureAwait(false);

    /// <summary>A query without values would select every record.</summary>
    private static KvCollectionQuery Lookup(KvKeyPart[] values) => values is { Length: > 0 }
        ? new() { Equal = values, Size = 1 }
        : throw new KvInvalidArgumentException("FindAsync needs the value of at least one field.");

    private static async Task<T?> FirstAsync(Task<KvPage<T>> query) =>
        (await query.ConfigureAwait(false)).Items is [var record] ? record : null;

    private static async Task ReportDuplicateAsync(Task call)
    {
        try
        {
            await call.ConfigureAwait(false);
        }
        catch (KvPreconditionFailedException e) when (e.Reason == KvErrorReason.UniqueViolation)
        {
            throw ServerIndexes<T>.ViolationOf(e);
        }
    }

    /// <summary>Refuses a null argument, which the private methods would take for "no transaction".</summary>
    private static TReader NotNull<TReader>(TReader reader,
        [CallerArgumentExpression(nameof(reader))] string name = "") where TReader : IKvReader =>
        reader ?? throw new ArgumentNullException(name);
}
