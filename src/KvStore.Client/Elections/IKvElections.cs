using KvStore.Client.Locks;

namespace KvStore.Client.Elections;

/// <summary>The interface of <see cref="KvElections"/>.</summary>
public interface IKvElections
{
    /// <inheritdoc cref="KvElections.CampaignAsync"/>
    Task<KvLeadership> CampaignAsync(string name, KvBytes value, KvLockOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvElections.LeaderAsync"/>
    Task<KvLeader?> LeaderAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvElections.ObserveAsync"/>
    IAsyncEnumerable<KvLeader?> ObserveAsync(string name, CancellationToken cancellationToken = default);
}
