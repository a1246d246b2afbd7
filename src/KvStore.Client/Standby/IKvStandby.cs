using System.ComponentModel;

namespace KvStore.Client.Standby;

/// <summary>
/// The calls with which the package KvStore.Backup runs a standby. They require the permission to
/// administer the cluster. Thread-safe, and each call can be retried.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IKvStandby
{
    /// <summary>Returns the role, including every change that was acknowledged before the call.</summary>
    Task<KvClusterRole> GetRoleAsync(CancellationToken cancellationToken = default);

    /// <summary>Replaces the role. With a new fence, the call returns when every group enforces the role.</summary>
    /// <param name="expected">The role as it was read.</param>
    /// <param name="role">Has a greater fence and step 0, or the same fence and kind and the next step.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvPreconditionFailedException">The role has changed since it was read.</exception>
    Task SetRoleAsync(KvClusterRole expected, KvClusterRole role, CancellationToken cancellationToken = default);

    /// <summary>
    /// Closes a primary that a promoted standby has replaced. The call requires only the permission to make backups.
    /// </summary>
    /// <param name="successorClusterId">The id of the promoted standby.</param>
    /// <param name="generation">The successor's number of predecessors. Only a primary with fewer is closed.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <returns>Whether the cluster is closed for a successor, by this call or an earlier one.</returns>
    Task<bool> CloseReplacedAsync(string successorClusterId, int generation,
        CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <summary>Writes entries to a standby. If the call fails, some of them may have been written.</summary>
    /// <param name="keyspace">The keyspace of the entries.</param>
    /// <param name="fence">The current <see cref="KvClusterRole.Fence"/>.</param>
    /// <param name="batch">A number that must not decrease under one fence, so that late calls are refused.</param>
    /// <param name="entries">
    /// The entries in strictly ascending key order. Version 0 deletes a key. An entry with a lease has the source
    /// cluster's lease id, and the full TTL of that lease. An etcd keyspace keeps the lease
    /// ids, and also the revisions if they ascend from call to call. Other keyspaces ignore revisions.
    /// </param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    /// <exception cref="KvPreconditionFailedException">The fence or the batch is outdated.</exception>
    Task ReplicateAsync(string keyspace, ulong fence, ulong batch, IEnumerable<KvEntry> entries,
        CancellationToken cancellationToken = default);

    /// <summary>
    /// Gives an etcd keyspace of a standby the source's leases with their full TTLs, even if they have no keys.
    /// The other parameters are those of <see cref="ReplicateAsync"/>.
    /// </summary>
    Task ReplicateLeasesAsync(string keyspace, ulong fence, ulong batch,
        IReadOnlyDictionary<KvLeaseId, TimeSpan> leases, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <summary>
    /// Returns a view of the client with which a follower changes a standby's keyspaces, indexes and users, and
    /// prepares the restore. These calls fail with <see cref="KvPreconditionFailedException"/> once the role has a
    /// greater fence.
    /// </summary>
    IKvClient WithFence(ulong fence);

    /// <summary>
    /// Imports exported users and roles, and deletes all others except the calling user and its roles. The call
    /// requires the permission to administer users.
    /// </summary>
    Task ReplaceUsersAsync(ReadOnlyMemory<byte> exported, CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns a digest of each user, role, issuer and revocation, under a name such as <c>user 'ada'</c>. A copy in
    /// another cluster has the same digest. The call requires the permission to make backups.
    /// </summary>
    Task<IReadOnlyDictionary<string, string>> DigestUsersAsync(CancellationToken cancellationToken = default);
}
