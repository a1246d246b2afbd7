namespace KvStore.Client.Internal.Leases;

/// <summary>
/// A fake lease that exists in no cluster. It is valid until its creator cancels the token that signals its loss.
/// </summary>
internal sealed class FakeLease(KvLeaseId id, TimeSpan timeToLive, CancellationToken lost) : ILeaseHandle
{
    private bool _ended;

    public KvLeaseId Id => id;

    public TimeSpan TimeToLive => timeToLive;

    public CancellationToken Lost => lost;

    public TimeSpan SafeFor => HasEnded ? TimeSpan.Zero : timeToLive;

    public bool HasEnded => _ended || lost.IsCancellationRequested;

    public void StopRenewal()
    {
    }

    public void End() => _ended = true;

    public ValueTask DisposeAsync()
    {
        _ended = true;
        return ValueTask.CompletedTask;
    }
}
