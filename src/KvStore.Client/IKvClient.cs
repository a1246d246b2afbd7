using KvStore.Client.Elections;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Users;

namespace KvStore.Client;

/// <summary>
/// The interface of <see cref="KvClient"/>, for code that is tested without a cluster. A fake can construct the results
/// and exceptions, including <see cref="KvLease"/>, <see cref="KvLock"/>, <see cref="KvLeadership"/>,
/// <see cref="KvWatchBatch"/> and <see cref="Transactions.KvTransaction"/>. Later versions may add members with default
/// implementations.
/// </summary>
public interface IKvClient : IKvOperations, IAsyncDisposable, IDisposable
{
    /// <inheritdoc cref="KvClient.Cluster"/>
    IKvCluster Cluster { get; }

    /// <inheritdoc cref="KvClient.Leases"/>
    IKvLeases Leases { get; }

    /// <inheritdoc cref="KvClient.Locks"/>
    IKvLocks Locks { get; }

    /// <inheritdoc cref="KvClient.Elections"/>
    IKvElections Elections { get; }

    /// <inheritdoc cref="KvClient.Users"/>
    IKvUsers Users { get; }

    /// <inheritdoc cref="KvClient.Roles"/>
    IKvRoles Roles { get; }

    /// <inheritdoc cref="KvClient.Keyspaces"/>
    IKvKeyspaces Keyspaces =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(Keyspaces)}.");

    /// <inheritdoc cref="KvClient.Keyspace"/>
    IKvKeyspace Keyspace(string name);

    /// <inheritdoc cref="KvClient.Prefix"/>
    string Prefix => "";

    /// <inheritdoc cref="KvClient.WithPrefix"/>
    IKvClient WithPrefix(string prefix) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(WithPrefix)}.");

    /// <inheritdoc cref="KvClient.WithKeyspace"/>
    IKvClient WithKeyspace(string name) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(WithKeyspace)}.");

    /// <inheritdoc cref="KvClient.WithSerializer"/>
    IKvClient WithSerializer(IKvSerializer serializer) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(WithSerializer)}.");
}
