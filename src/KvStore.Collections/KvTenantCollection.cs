using KvStore.Client;
using KvStore.Collections.Internal;

namespace KvStore.Collections;

/// <summary>
/// A collection that each tenant has for itself. Its indexes are per tenant, so a unique index is unique within a
/// tenant, and a write or a query normally involves only the tenant's Raft group.
/// The object is thread-safe. Keep it, because its first use compares the declared indexes with those of the cluster.
/// </summary>
/// <remarks>
/// A record is stored under the prefix, the tenant, a slash and <c>KvKey.Of(name, primaryKey…)</c>, for example
/// <c>tenant/acme/users/i:a7#</c>. Collections with the same prefix therefore keep all data of a tenant together, and
/// their indexes need different names. A query requires only permission to read its tenant's records.
/// </remarks>
public sealed class KvTenantCollection<T> where T : class
{
    private readonly IKvClient _client;
    private readonly string _prefix;
    private readonly KvCollection<T> _shared;

    /// <summary>
    /// Declares a collection without contacting the cluster. <see cref="BuildIndexesAsync"/> creates its indexes.
    /// </summary>
    /// <param name="client">The client, whose serializer converts the records. For another keyspace, pass the result
    /// of <see cref="KvClient.WithKeyspace"/>.</param>
    /// <param name="prefix">The text before the tenant in all keys, such as <c>tenant/</c>.</param>
    /// <param name="name">The name, which consists of ASCII letters, digits, <c>-</c> and <c>_</c>.</param>
    /// <param name="primaryKey">Returns the fields that identify a record within its tenant.</param>
    /// <param name="indexes">The indexes from <see cref="KvIndex"/>, without a field for the tenant.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid, two indexes have the same name, or a field
    /// cannot be indexed.</exception>
    public KvTenantCollection(IKvClient client, string prefix, string name, Func<T, KvKeyPart[]> primaryKey,
        params KvIndex<T>[] indexes)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(prefix);
        (_client, _prefix) = (client, prefix);
        _shared = new(client, Schema<T>.Declare(client, name, primaryKey, indexes, prefix));
    }

    /// <summary>
    /// Returns the collection of one tenant, whose calls never reach the records of another. The call does not contact
    /// the cluster, so it can be made for each request, and a new tenant needs no preparation.
    /// </summary>
    /// <param name="tenant">The tenant, which is case-sensitive.</param>
    /// <exception cref="KvInvalidArgumentException">The tenant is empty, contains a slash, or is too long for
    /// <see cref="KvClient.WithPrefix"/>.</exception>
    public KvCollection<T> For(string tenant)
    {
        ArgumentNullException.ThrowIfNull(tenant);
        return tenant.Length > 0 && !tenant.Contains('/', StringComparison.Ordinal)
            ? _shared.ViewOf(_client.WithPrefix($"{_prefix}{tenant}/"), tenant)
            : throw new KvInvalidArgumentException($"A tenant must not be empty or contain '/', but it is '{tenant}'.");
    }

    /// <summary>
    /// Creates the declared indexes for all present and future tenants, and waits until they are built. Call it when
    /// the application starts. Repeated and concurrent calls are safe.
    /// </summary>
    /// <inheritdoc cref="KvCollection{T}.BuildIndexesAsync" path="/exception"/>
    public Task BuildIndexesAsync(CancellationToken cancellationToken = default) =>
        _shared.BuildIndexesAsync(cancellationToken);

    /// <summary>Removes an index of this collection for all tenants if it exists, and keeps the records.</summary>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public Task DropIndexAsync(string name, CancellationToken cancellationToken = default) =>
        _shared.DropIndexAsync(name, cancellationToken);
}
