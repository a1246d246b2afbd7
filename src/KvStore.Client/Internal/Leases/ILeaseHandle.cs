namespace KvStore.Client.Internal.Leases;

/// <summary>The implementation of a <see cref="Client.Leases.KvLease"/>.</summary>
internal interface ILeaseHandle : IAsyncDisposable
{
    KvLeaseId Id { get; }

    TimeSpan TimeToLive { get; }

    CancellationToken Lost { get; }

    TimeSpan SafeFor { get; }

    bool HasEnded { get; }

    /// <summary>Stops renewing the lease and lets it expire. <see cref="Lost"/> still signals the expiry.</summary>
    void StopRenewal();

    /// <summary>Marks the lease as lost, because the cluster has reported that it has expired or was revoked.</summary>
    void End();
}
