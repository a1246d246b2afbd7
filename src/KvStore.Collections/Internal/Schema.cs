using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Collections.Internal;

/// <summary>The declaration of a collection, and the keys that follow from it.</summary>
internal sealed class Schema<T>(IKvOperations keys, string name, Func<T, KvKeyPart[]> primaryKey, KvIndex<T>[] indexes)
    where T : class
{
    public IReadOnlyList<KvIndex<T>> Indexes { get; } =
        indexes.CountBy(index => index.Name).FirstOrDefault(names => names.Value > 1).Key is { } repeated
            ? throw new KvInvalidArgumentException($"The collection '{name}' declares the index '{repeated}' twice.")
            : [.. indexes];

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
        return new(keys, Names.Validate(name, "a collection"), primaryKey, indexes) { TenantPrefix = tenantPrefix };
    }

    /// <summary>Returns the keys of the entries of a client-side index.</summary>
    public KvRange EntriesOf(string index) => KvKey.Of($"{name}.index.{index}").Range;

    /// <summary>Returns the key that an unfinished build of a client-side index has left.</summary>
    public KvBytes BuildProgressOf(string index) => CatalogKey.Append(index);

    public string Describe(string index) => $"The index '{index}' of the collection '{name}'";

    public KvIndex<T> Declared(KvIndex<T> index)
    {
        ArgumentNullException.ThrowIfNull(index);
        return Indexes.FirstOrDefault(declared => declared.Name == index.Name)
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

    public KvPreconditionFailedException ForeignKey(KvBytes key) => new(
        $"The key '{key}' is not a record of the collection '{name}', because it is not the tuple key of its value's "
        + "primary key. Move such keys to another prefix. If they were imported, delete them, and import them with "
        + $"the types of the primary key, as in --key '{name}/{{id:integer}}'. See the upgrade steps of 0.10.0.");

    public KvUniqueViolationException DuplicateKey(KvKeyPart[] values) => new(
        $"The collection '{name}' already has a record with the primary key ({string.Join(", ", values)}).", null,
        values);
}
