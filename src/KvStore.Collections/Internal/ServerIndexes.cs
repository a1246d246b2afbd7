using System.Text;
using System.Text.Json;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;

namespace KvStore.Collections.Internal;

/// <summary>The indexes of a collection that the cluster maintains.</summary>
internal sealed class ServerIndexes<T>(IKvOperations keys, Schema<T> schema) where T : class
{
    private readonly Dictionary<string, IndexedField[]> _fields =
        schema.Indexes.ToDictionary(index => index.Name, index => index.Fields.For(keys.Serializer));

    private volatile bool _isChecked;

    /// <summary>
    /// Checks, on the first use of the collection, that the cluster has the indexes as they are declared. Otherwise a
    /// forgotten or changed index would silently admit duplicates.
    /// </summary>
    public async ValueTask CheckAsync(CancellationToken cancellationToken)
    {
        if (_isChecked) return;
        foreach (var index in schema.Indexes)
            if (await FindProblemAsync(index, cancellationToken).ConfigureAwait(false) is { } problem)
                throw new KvPreconditionFailedException($"{schema.Describe(index.Name)} {problem}");
        _isChecked = true;
    }

    public Task CreateAsync(KvIndex<T> index, CancellationToken cancellationToken) =>
        keys.Indexes.CreateAsync(DefinitionOf(index), progress: null, cancellationToken);

    public async Task DropAsync(string name, CancellationToken cancellationToken)
    {
        // The collections of tenants share their prefix, so an index with this name may belong to another one.
        if (schema.TenantField is { } tenant)
        {
            var stored = await keys.Indexes.ListAsync(schema.IndexPrefix, cancellationToken).ConfigureAwait(false);
            var isOwn = stored.Select(index => index.Definition)
                .Any(index => index.Name == name && index.Prefix == schema.IndexPrefix && index.Fields[0] == tenant);
            if (!isOwn) return;
        }

        await keys.Indexes.DropAsync(schema.IndexPrefix, name, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Queries in a transaction, or on its own if the reader is null.</summary>
    public async Task<KvPage<T>> QueryAsync(IKvReader? reader, KvIndex<T> index, string? tenant,
        KvCollectionQuery query, CancellationToken cancellationToken)
    {
        await CheckAsync(cancellationToken).ConfigureAwait(false);
        var request = query.ToIndexQuery(_fields[index.Name], tenant);
        var page = await (reader switch
        {
            null => keys.Indexes.QueryAsync(schema.IndexPrefix, index.Name, request, cancellationToken),
            IKvTransactionContext transaction =>
                keys.Indexes.QueryAsync(transaction, schema.IndexPrefix, index.Name, request, cancellationToken),
            _ => throw new KvInvalidArgumentException(
                $"{schema.Describe(index.Name)} cannot be read in a snapshot. Query it directly or in a transaction."),
        }).ConfigureAwait(false);

        var tenantBytes = tenant is null ? 0 : Encoding.UTF8.GetByteCount($"{schema.TenantPrefix}{tenant}/");
        var records = page.Items.Select(entry => schema.RecordOf(entry with { Key = entry.Key.Memory[tenantBytes..] }));
        return new([.. records], page.NextCursor);
    }

    /// <summary>Counts in a transaction, or on its own if the transaction is null.</summary>
    public async Task<long> CountAsync(IKvTransactionContext? transaction, KvIndex<T> index, string? tenant,
        KvCollectionQuery query, CancellationToken cancellationToken)
    {
        await CheckAsync(cancellationToken).ConfigureAwait(false);
        var request = query.ToIndexQuery(_fields[index.Name], tenant);
        return await (transaction is null
            ? keys.Indexes.CountAsync(schema.IndexPrefix, index.Name, request, cancellationToken)
            : keys.Indexes.CountAsync(transaction, schema.IndexPrefix, index.Name, request, cancellationToken))
            .ConfigureAwait(false);
    }

    /// <summary>Converts the cluster's report of a duplicate into the exception of collections.</summary>
    public static KvUniqueViolationException ViolationOf(KvPreconditionFailedException refusal)
    {
        using var values = JsonDocument.Parse(refusal.IndexValues ?? "[]");
        return new(refusal.Message, refusal.Index, [.. values.RootElement.EnumerateArray().Select(PartOf)]);
    }

    private static KvKeyPart PartOf(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.String => (KvKeyPart)value.GetString()!,
        JsonValueKind.Number when value.TryGetInt64(out var integer) => (KvKeyPart)integer,
        JsonValueKind.Number => (KvKeyPart)value.GetDouble(),
        _ => (KvKeyPart)value.GetBoolean(),
    };

    private async Task<string?> FindProblemAsync(KvIndex<T> index, CancellationToken cancellationToken)
    {
        const string Missing = "has not been created. Call BuildIndexesAsync.";
        try
        {
            var stored = await keys.Indexes.DescribeAsync(schema.IndexPrefix, index.Name, cancellationToken)
                .ConfigureAwait(false);
            return stored.State == KvIndexState.Dropping ? Missing
                : stored.Definition.Equals(DefinitionOf(index)) ? null
                : "has another definition in the cluster. Declare the changed index under a new name, and drop the "
                    + "old one.";
        }
        catch (KvNotFoundException e) when (e.Reason == KvErrorReason.IndexNotFound)
        {
            return Missing;
        }
        catch (KvPermissionDeniedException)
        {
            // A user who may write only some records cannot see the indexes, which the cluster maintains regardless.
            return null;
        }
    }

    private KvIndexDefinition DefinitionOf(KvIndex<T> index)
    {
        var fields = _fields[index.Name].Select(field => field.Definition);
        if (schema.TenantField is { } tenant) fields = fields.Prepend(tenant);
        return new(schema.IndexPrefix, index.Name, [.. fields]) { IsUnique = index.IsUnique };
    }
}
