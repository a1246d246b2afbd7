using System.ComponentModel;
using KvStore.Client.Transactions;

namespace KvStore.Client.Indexes;

/// <summary>
/// Creates, queries, verifies and drops the secondary indexes of one keyspace. An index belongs to a key prefix whose
/// values are JSON, and the cluster maintains it on every write.
/// </summary>
/// <remarks>
/// Every call needs permission to read the whole prefix, and changes of an index also need permission to write it. A
/// write that would break an index throws <see cref="KvPreconditionFailedException"/> with the reason
/// <see cref="KvErrorReason.UniqueViolation"/> or <see cref="KvErrorReason.NotIndexable"/>.
/// <para>
/// A query or a count of one tenant of a per-tenant index needs only permission to read that
/// tenant's records. The prefix of these records also names the tenant's view, an index without the tenant field that
/// can be listed, described, queried and counted. A client with the prefix <c>t/acme/</c> finds it on <c>users/</c>.
/// </para>
/// </remarks>
public interface IKvIndexes
{
    /// <summary>
    /// Creates an index, and waits until the cluster has built it. If the same index exists, the call only waits, or
    /// resumes a build that has failed.
    /// </summary>
    /// <param name="index">The definition.</param>
    /// <param name="progress">Receives the status every few seconds during the build.</param>
    /// <param name="cancellationToken">Cancels the wait. The build continues.</param>
    /// <exception cref="KvInvalidArgumentException">The definition is invalid.</exception>
    /// <exception cref="KvPreconditionFailedException">The name has another definition
    /// (<see cref="KvErrorReason.AlreadyExists"/>), or a stored record has stopped the build
    /// (<see cref="KvErrorReason.UniqueViolation"/> or <see cref="KvErrorReason.NotIndexable"/>).</exception>
    Task<KvIndexStatus> CreateAsync(KvIndexDefinition index, IProgress<KvIndexStatus>? progress = null,
        CancellationToken cancellationToken = default);

    /// <summary>Like <see cref="CreateAsync"/>, but returns without waiting for the build.</summary>
    Task<KvIndexStatus> BeginCreateAsync(KvIndexDefinition index, CancellationToken cancellationToken = default);

    /// <summary>
    /// Like <see cref="BeginCreateAsync"/>, for a definition from a backup. A unique index
    /// refuses new values during its build, and with <see cref="KvIndexDefinition.IsEnforced"/> also after a failure.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Task<KvIndexStatus> BeginRestoreAsync(KvIndexDefinition index, CancellationToken cancellationToken = default) =>
        BeginCreateAsync(index, cancellationToken);

    /// <summary>Returns the definition and the state of an index.</summary>
    /// <exception cref="KvNotFoundException">The index does not exist.</exception>
    Task<KvIndexStatus> DescribeAsync(KvBytes prefix, string name, CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns the indexes whose prefix starts with the given bytes, ordered by prefix and name. Indexes that the
    /// caller may not read are omitted.
    /// </summary>
    Task<IReadOnlyList<KvIndexStatus>> ListAsync(KvBytes prefix = default,
        CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads a page of records in the order of an index. The page shows one state of the database, and never conflicts
    /// with writes. It ends at about 1 MiB, so it may be short and still have a cursor. Only the last page can be
    /// empty. To read all pages from one state, use <see cref="KvIndexExtensions.ScanAsync"/>.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">A value does not have the type of its field, or the cursor belongs
    /// to another query.</exception>
    /// <exception cref="KvNotFoundException">The index does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The index is not ready.</exception>
    Task<KvPage<KvEntry>> QueryAsync(KvBytes prefix, string name, KvIndexQuery? query = null,
        CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads a page of records in a transaction of the same keyspace. The page includes the transaction's own writes,
    /// and any concurrent write that would change it is a conflict.
    /// </summary>
    /// <inheritdoc cref="QueryAsync(KvBytes, string, KvIndexQuery?, CancellationToken)" path="/exception"/>
    Task<KvPage<KvEntry>> QueryAsync(IKvTransactionContext transaction, KvBytes prefix, string name,
        KvIndexQuery? query = null, CancellationToken cancellationToken = default);

    /// <summary>Counts the records that a query selects. Its order, size and cursor are ignored.</summary>
    /// <inheritdoc cref="QueryAsync(KvBytes, string, KvIndexQuery?, CancellationToken)" path="/exception"/>
    Task<long> CountAsync(KvBytes prefix, string name, KvIndexQuery? query = null,
        CancellationToken cancellationToken = default);

    /// <summary>Counts the records that a query selects in a transaction of the same keyspace.</summary>
    /// <inheritdoc cref="QueryAsync(KvBytes, string, KvIndexQuery?, CancellationToken)" path="/exception"/>
    Task<long> CountAsync(IKvTransactionContext transaction, KvBytes prefix, string name, KvIndexQuery? query = null,
        CancellationToken cancellationToken = default);

    /// <summary>Compares a whole index with its records, while writes and queries continue.</summary>
    /// <exception cref="KvNotFoundException">The index does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The index is not ready.</exception>
    Task<KvIndexVerification> VerifyAsync(KvBytes prefix, string name, CancellationToken cancellationToken = default);

    /// <summary>
    /// Like <see cref="VerifyAsync"/>, but also adds missing entries and deletes stale ones. Records are never changed.
    /// </summary>
    Task<KvIndexVerification> RepairAsync(KvBytes prefix, string name, CancellationToken cancellationToken = default);

    /// <summary>Removes an index but not its records, and waits until its name can be used again.</summary>
    /// <returns>
    /// Whether the index existed. After a lost response, the result may be false although it did. It is also false for
    /// a tenant's view, which cannot be dropped.
    /// </returns>
    Task<bool> DropAsync(KvBytes prefix, string name, CancellationToken cancellationToken = default);
}
