using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Collections.Internal;

/// <summary>The declaration of a collection, and the keys that follow from it.</summary>
internal sealed class Schema<T>(IKvOperations keys, string name, Func<T, KvKeyPart[]> primaryKey, KvIndex<T>[] indexes)
    where T : class
{
    private const int KeyBytesMax = 4096;

    private readonly KvIndex<T>[] _declared =
        indexes.CountBy(index => index.Name).FirstOrDefault(names => names.Value > 1).Key is { } repeated
            ? throw new KvInvalidArgumentException($"The collection '{name}' declares the index '{repeated}' twice.")
            : [.. indexes];

    private volatile bool _isSealed;

    /// <summary>The indexes that this library maintains, as in release 0.5.0.</summary>
    public IReadOnlyList<KvIndex<T>> ClientIndexes { get; } = [.. indexes.Where(index => index.ServerFields is null)];

    public IReadOnlyList<KvIndex<T>> ServerIndexes { get; } = [.. indexes.Where(index => index.ClientFields is null)];

    /// <summary>
    /// Whether every write reads the catalog. That includes a collection without any index, because another process
    /// may add a client-side index to it, until the catalog is found to be sealed. A collection per tenant has none.
    /// </summary>
    public bool UsesCatalog =>
        TenantPrefix is null && (ClientIndexes.Count > 0 || (ServerIndexes.Count == 0 && !_isSealed));

    /// <summary>
    /// The text before the tenant in all keys, or null unless the collection is per tenant. <see cref="Records"/> is
    /// then relative to the tenant.
    /// </summary>
    public string? TenantPrefix { get; private init; }

    public KvBytes IndexPrefix => TenantPrefix is { } prefix ? (KvBytes)prefix : Records.Bytes;

    /// <summary>The field that precedes the declared ones in each index, or null if there is none.</summary>
    public KvIndexField? TenantField =>
        TenantPrefix is null ? null : KvIndexField.Tenant(subprefix: Records.ToString());

    public KvKey Records { get; } = KvKey.Of(name);

    public KvKey CatalogKey { get; } = KvKey.Of($"{name}.catalog");

    /// <exception cref="KvInvalidArgumentException">The declaration is invalid.</exception>
    public static Schema<T> Declare(IKvOperations keys, string name, Func<T, KvKeyPart[]> primaryKey,
        KvIndex<T>[] indexes, string? tenantPrefix = null)
    {
        ArgumentNullException.ThrowIfNull(keys);
        ArgumentNullException.ThrowIfNull(primaryKey);
        ArgumentNullException.ThrowIfNull(indexes);
        var schema = new Schema<T>(keys, Names.Validate(name, "a collection"), primaryKey, indexes)
        {
            TenantPrefix = tenantPrefix,
        };
        return tenantPrefix is not null && schema.ClientIndexes is [var index, ..]
            ? throw new KvInvalidArgumentException(
                $"{schema.Describe(index.Name)} is client-side, so it cannot be per tenant. Declare it with "
                + "KvIndex.On or KvIndex.Unique.")
            : schema;
    }

    public KvKey EntriesOf(string index) => KvKey.Of($"{name}.index.{index}");

    public string Describe(string index) => $"The index '{index}' of the collection '{name}'";

    public KvIndex<T> Declared(KvIndex<T> index)
    {
        ArgumentNullException.ThrowIfNull(index);
        return _declared.FirstOrDefault(declared => declared.Name == index.Name)
            ?? throw new KvInvalidArgumentException(
                $"{Describe(index.Name)} is not declared. Pass it to the constructor of the collection.");
    }

    public KvBytes Serialize(T record) => keys.Serialize(record);

    public T Deserialize(KvEntry entry) => keys.Deserialize<T>(entry).Value;

    /// <summary>Deserializes an entry that a scan or an index has found under the collection's prefix.</summary>
    /// <exception cref="KvPreconditionFailedException">The key is not that of the record.</exception>
    public T RecordOf(KvEntry entry)
    {
        if (!KvKey.TryParse(entry.Key, out _)) throw ForeignKey(entry.Key);

        var record = Deserialize(entry);
        return KeyOf(PrimaryKeyOf(record)) == entry.Key ? record : throw ForeignKey(entry.Key);
    }

    public KvKeyPart[] PrimaryKeyOf(T record)
    {
        try
        {
            return primaryKey(record);
        }
        catch (ArgumentNullException e)
        {
            throw new KvInvalidArgumentException(
                $"The primary key of a record of the collection '{name}' has a null field.", inner: e);
        }
    }

    public KvBytes KeyOf(KvKeyPart[] values) => values is { Length: > 0 }
        ? Records.Append(values)
        : throw new KvInvalidArgumentException($"A primary key of the collection '{name}' needs at least one field.");

    /// <summary>Returns the key of a record's entry in an index, or null if the index leaves the record out.</summary>
    /// <exception cref="KvInvalidArgumentException">The index cannot hold the record.</exception>
    public KvBytes? EntryOf(KvIndex<T> index, KvBytes key, T? record)
    {
        if (record is null || FieldsOf(index, key, record) is not { Length: > 0 } values) return null;
        var entry = EntriesOf(index.Name).Append(values).Bytes;
        if (!index.IsUnique) entry = new KvBytes((byte[])[.. entry.Span, .. key.Span[Records.Bytes.Length..]]);
        return entry.Length <= KeyBytesMax
            ? entry
            : throw Unindexable(index, key, $"its entry has {entry.Length} bytes, and the limit is {KeyBytesMax}");
    }

    /// <summary>
    /// Reads the catalog of indexes, or returns an initial catalog if none is stored. If the collection has no records,
    /// the initial catalog lists all declared indexes as ready. If it has records, they were written as plain keys
    /// without index entries, so the initial catalog lists no index, and each index must be built.
    /// </summary>
    public async Task<Catalog> ReadCatalogAsync(IKvReader reader, CancellationToken cancellationToken)
    {
        if (await reader.GetStringAsync(CatalogKey, cancellationToken).ConfigureAwait(false) is { } json)
        {
            var stored = Catalog.Parse(CatalogKey, json);
            if (stored.Format != Catalog.SealedFormat) return stored;
            _isSealed = true;
            return ClientIndexes.Count == 0 ? stored : throw new KvPreconditionFailedException(
                $"{Describe(ClientIndexes[0].Name)} is client-side, but the collection is sealed. Declare the index "
                + "with KvIndex.On or KvIndex.Unique.");
        }
        var first = new KvScanOptions { Limit = 1, Content = KvScanContent.KeysOnly };
        var hasRecords = await reader.ScanAsync(Records.Range, first, cancellationToken).AnyAsync(cancellationToken)
            .ConfigureAwait(false);
        return new Catalog(Catalog.CurrentFormat, (hasRecords ? [] : ClientIndexes)
            .ToDictionary(index => index.Name, index => new CatalogEntry(index.IsUnique, IndexState.Ready)));
    }

    /// <summary>Seals the catalog in a transaction, which conflicts with the start of any index build.</summary>
    public async Task SealAsync(CancellationToken cancellationToken)
    {
        if (TenantPrefix is not null) return;
        await keys.RunAsync(async transaction =>
        {
            var catalog = await ReadCatalogAsync(transaction, cancellationToken).ConfigureAwait(false);
            if (ClientIndexes.Select(index => index.Name).Concat(catalog.Indexes.Keys).FirstOrDefault() is { } index)
                throw new KvPreconditionFailedException(
                    $"{Describe(index)} is client-side, so the collection cannot be sealed. Remove it from the "
                    + "declaration, and call DropIndexAsync.");
            if (catalog.Format != Catalog.SealedFormat)
                transaction.Put(CatalogKey, new Catalog(Catalog.SealedFormat, []).ToBytes());
        }, cancellationToken).ConfigureAwait(false);
        _isSealed = true;
    }

    /// <summary>Returns the client-side indexes that the catalog lists, without a transaction.</summary>
    public async Task<Dictionary<string, CatalogEntry>> ReadClientIndexesAsync(CancellationToken cancellationToken)
    {
        if (TenantPrefix is not null) return [];
        try
        {
            return await keys.GetAsync(CatalogKey, null, cancellationToken).ConfigureAwait(false) is { } entry
                ? Catalog.Parse(CatalogKey, entry.ValueText).Indexes : [];
        }
        catch (KvPermissionDeniedException) when (!UsesCatalog)
        {
            // The cluster's indexes need no permission for the catalog. A user without it has no client-side indexes.
            return [];
        }
    }

    /// <summary>Returns the state of a declared index, or null if the catalog does not list it.</summary>
    public IndexState? StateOf(KvIndex<T> index, Catalog catalog)
    {
        if (!catalog.Indexes.TryGetValue(index.Name, out var stored)) return null;
        return stored.IsUnique == index.IsUnique || stored.State == IndexState.Dropping
            ? stored.State
            : throw new KvPreconditionFailedException(
                $"{Describe(index.Name)} is stored as {(stored.IsUnique ? "a unique" : "an ordinary")} index, but is "
                + "declared otherwise. Declare the changed index under a new name, and drop the old one.");
    }

    /// <summary>Returns the indexes that a write must maintain, and throws if one of them is not declared.</summary>
    public List<KvIndex<T>> MaintainedIndexes(Catalog catalog)
    {
        foreach (var (index, stored) in catalog.Indexes)
        {
            if (stored.State != IndexState.Dropping && ClientIndexes.All(declared => declared.Name != index))
                throw new KvPreconditionFailedException(
                    $"{Describe(index)} is not declared by this writer, so the write would leave it incomplete. "
                    + "Upgrade this application, or remove the index with DropIndexAsync.");
        }
        return [.. ClientIndexes.Where(index => StateOf(index, catalog) is IndexState.Building or IndexState.Ready)];
    }

    public KvPreconditionFailedException ForeignKey(KvBytes key) => new(
        $"The key '{key}' is not a record of the collection '{name}', because it is not the tuple key of its value's "
        + "primary key. Move such keys to another prefix. If they were imported, delete them, and import them with "
        + $"the types of the primary key, as in --key '{name}/{{id:integer}}'. See the upgrade steps of 0.10.0.");

    public KvUniqueViolationException DuplicateKey(KvKeyPart[] values) =>
        new($"The collection '{name}' already has a record with the primary key {Show(values)}.", null, values);

    public KvUniqueViolationException DuplicateEntry(KvIndex<T> index, KvBytes key, T record, KvBytes owner)
    {
        var values = index.ClientFields!(record);
        return new($"{Describe(index.Name)} is unique, but the record '{key}' has the same value {Show(values)} as "
            + $"the record '{owner}'.", index.Name, values);
    }

    private static string Show(KvKeyPart[] values) => $"({string.Join(", ", values)})";

    private KvKeyPart[] FieldsOf(KvIndex<T> index, KvBytes key, T record)
    {
        try
        {
            return index.ClientFields!(record);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            throw Unindexable(index, key, e is ArgumentNullException or NullReferenceException
                ? "a field is null" : $"computing its fields failed ({e.Message})", e);
        }
    }

    private KvInvalidArgumentException Unindexable(KvIndex<T> index, KvBytes key, string cause,
        Exception? inner = null) => new(
        $"{Describe(index.Name)} cannot hold the record '{key}', because {cause}. Change the record, or let the index "
        + "return no fields for it.", inner: inner);
}
