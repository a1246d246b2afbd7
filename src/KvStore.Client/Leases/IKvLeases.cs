namespace KvStore.Client.Leases;

/// <summary>The interface of <see cref="KvLeases"/>.</summary>
public interface IKvLeases
{
    /// <inheritdoc cref="KvLeases.GrantAsync"/>
    Task<KvLease> GrantAsync(TimeSpan timeToLive, KvLeaseOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLeases.GrantUnattendedAsync"/>
    Task<KvLeaseId> GrantUnattendedAsync(TimeSpan timeToLive, KvLeaseOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLeases.KeepAliveAsync"/>
    Task KeepAliveAsync(KvLeaseId lease, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLeases.RevokeAsync"/>
    Task RevokeAsync(KvLeaseId lease, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLeases.TimeToLiveAsync"/>
    Task<KvLeaseStatus> TimeToLiveAsync(KvLeaseId lease, KvLeaseContent content = KvLeaseContent.Times,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLeases.ListAsync"/>
    IAsyncEnumerable<KvLeaseId> ListAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLeases.ListInGroupAsync"/>
    IAsyncEnumerable<KvLeaseId> ListInGroupAsync(ulong group, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(ListInGroupAsync)}.");

    /// <inheritdoc cref="KvLeases.InKeyspace"/>
    IKvEtcdLeases InKeyspace(string keyspace) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(InKeyspace)}.");
}
