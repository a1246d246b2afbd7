namespace KvStore.Client;

/// <summary>
/// Creates, lists and drops keyspaces. Changes require the permission to administer the cluster.
/// Use <see cref="IKvClient.Keyspace"/> to read and write the keys of a keyspace.
/// </summary>
public interface IKvKeyspaces
{
    /// <summary>Creates an empty keyspace, and returns when every reachable node can serve it.</summary>
    /// <param name="name">
    /// 1 to 63 lowercase ASCII letters, digits, <c>-</c> and <c>_</c>, starting with a letter or a digit.
    /// </param>
    /// <param name="options">The sharding mode and the quota. By default, the keyspace may be split at any key.</param>
    /// <param name="cancellationToken">Cancels the wait. The keyspace may still be created.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    /// <exception cref="KvPreconditionFailedException">
    /// The name is in use, the cluster has 256 keyspaces, or its version is too low.
    /// </exception>
    Task<KvKeyspaceInfo> CreateAsync(string name, KvKeyspaceOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <summary>Returns the keyspaces with their size, ordered by name. Requires the metrics permission.</summary>
    /// <remarks>The list of names is linearizable, so the call needs a quorum of the meta group.</remarks>
    Task<IReadOnlyList<KvKeyspaceStatus>> ListAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns the keyspaces that one node knows, for diagnostics. Unlike <see cref="ListAsync"/>, it needs no quorum,
    /// but it may omit new keyspaces and include dropped ones.
    /// </summary>
    Task<IReadOnlyList<KvKeyspaceStatus>> ListStaleAsync(CancellationToken cancellationToken = default) =>
        ListAsync(cancellationToken);

    /// <summary>Sets the storage quota of a keyspace. A quota below the current size deletes nothing.</summary>
    /// <param name="name">Any keyspace except <c>system</c>.</param>
    /// <param name="quotaBytes">The limit on the size of all keys and values, or null to remove the quota.</param>
    /// <param name="cancellationToken">Cancels the wait. The quota may still be changed.</param>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    Task<KvKeyspaceInfo> SetQuotaAsync(string name, long? quotaBytes, CancellationToken cancellationToken = default);

    /// <summary>
    /// Replaces the placement policy of a keyspace. The cluster then moves replicas,
    /// ranges and leaders in the background. They match the policy once
    /// <see cref="KvKeyspaceStatus.PlacementViolation"/> is null.
    /// </summary>
    /// <param name="name">Any keyspace. The policy of <c>system</c> applies to locks and elections.</param>
    /// <param name="placement">The new policy, or null to remove the policy.</param>
    /// <param name="cancellationToken">Cancels the wait. The policy may still be changed.</param>
    /// <exception cref="KvInvalidArgumentException">The policy is invalid.</exception>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The nodes cannot meet the policy.</exception>
    Task<KvKeyspaceInfo> PlaceAsync(string name, KvPlacement? placement,
        CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(PlaceAsync)}.");

    /// <summary>
    /// Deletes a keyspace with all its keys, their history and the permissions that name it, and returns when the name
    /// can be used again. Only a backup can bring the keys back.
    /// </summary>
    /// <param name="name">The name of a keyspace that is not built in.</param>
    /// <param name="cancellationToken">Cancels the wait. A drop that has begun continues.</param>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    /// <exception cref="KvPreconditionFailedException">The keyspace is built in.</exception>
    Task DropAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>
    /// Drops exactly this keyspace, and never a later one with the same name. It succeeds if the keyspace has already
    /// been dropped.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">The keyspace is built in.</exception>
    Task DropAsync(KvKeyspaceInfo keyspace, CancellationToken cancellationToken = default);

    /// <summary>Like <see cref="DropAsync(string, CancellationToken)"/>, but can keep the permissions.</summary>
    Task DropAsync(string name, KvKeyspaceDropOptions options, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(DropAsync)} with options.");

    /// <summary>Like <see cref="DropAsync(KvKeyspaceInfo, CancellationToken)"/>, with options.</summary>
    Task DropAsync(KvKeyspaceInfo keyspace, KvKeyspaceDropOptions options,
        CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(DropAsync)} with options.");
}
