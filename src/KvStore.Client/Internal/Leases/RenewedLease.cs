using KvStore.Client.Leases;

namespace KvStore.Client.Internal.Leases;

/// <summary>A lease that a <see cref="LeaseKeeper"/> renews until the lease is disposed. Thread-safe.</summary>
internal sealed class RenewedLease : ILeaseHandle
{
    /// <summary>The maximum relative difference between the clock rates of the client and the cluster.</summary>
    private const double ClockDriftMax = 0.05;
    private static readonly TimeSpan ExpiryCheckDelayMax = TimeSpan.FromDays(1);
    private const int RenewalsPerTimeToLive = 3;
    private static readonly TimeSpan LatenessMax = TimeSpan.FromMilliseconds(1);

    private readonly KvLeases _leases;
    private readonly LeaseKeeper _keeper;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationToken _lostToken;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();
    /// <summary>
    /// The timestamp at which the newest confirmed request was sent. The lease is valid for at least its TTL from this
    /// time.
    /// </summary>
    private long _confirmedSince;
    private bool _ended;
    private bool _disposed;

    public RenewedLease(KvLeases leases, LeaseKeeper keeper, TimeProvider time, KvLeaseId id, TimeSpan timeToLive,
        long confirmedSince)
    {
        (_leases, _keeper, _time, Id, TimeToLive, _confirmedSince) = (leases, keeper, time, id, timeToLive,
            confirmedSince);
        _lostToken = _lost.Token;
        _timer = time.CreateTimer(static lease => ((RenewedLease)lease!).EndIfExpired(), this, Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan);
        SetTimer();
        keeper.Add(this);
    }

    public KvLeaseId Id { get; }

    public TimeSpan TimeToLive { get; }

    public CancellationToken Lost
    {
        get
        {
            // After a pause of the process, the application can run before the timer does.
            if (SafeFor == TimeSpan.Zero) End();
            return _lostToken;
        }
    }

    public TimeSpan SafeFor
    {
        get
        {
            if (Volatile.Read(ref _ended)) return TimeSpan.Zero;
            var left = TimeToLive * (1 - ClockDriftMax) - _time.GetElapsedTime(Volatile.Read(ref _confirmedSince));
            return left > TimeSpan.Zero ? left : TimeSpan.Zero;
        }
    }

    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            if (_disposed) return;
            _disposed = true;
        }
        _keeper.Remove(this);
        await _timer.DisposeAsync().ConfigureAwait(false);

        // The cluster expires a lease later than this client does, so even a lost lease may still hold keys and locks.
        if (!_leases.IsClosed)
        {
            var revocation = SafeFor > TimeSpan.Zero ? _leases.RevokeIfThereAsync(Id) : _leases.RevokeBrieflyAsync(Id);
            await revocation.ConfigureAwait(false);
        }
        _lost.Dispose();
    }

    public void StopRenewal() => _keeper.Remove(this);

    /// <summary>
    /// The time until the next renewal, which is due a third of the TTL after the newest confirmed request was sent.
    /// </summary>
    public TimeSpan RenewalDueIn =>
        TimeToLive / RenewalsPerTimeToLive - _time.GetElapsedTime(Volatile.Read(ref _confirmedSince));

    public bool HasEnded => Volatile.Read(ref _ended);

    public void Confirmed(long sent)
    {
        lock (_gate)
        {
            if (_ended || _disposed || sent <= _confirmedSince) return;
            Volatile.Write(ref _confirmedSince, sent);
            SetTimer();
        }
    }

    /// <summary>
    /// Marks the lease as lost, because the cluster has reported it as gone or because it may have expired.
    /// </summary>
    public void End()
    {
        lock (_gate)
        {
            if (_ended || _disposed) return;
            Volatile.Write(ref _ended, true);
            _ = SignalLostAsync();
        }
        _keeper.Remove(this);
    }

    /// <summary>
    /// Cancels the <see cref="Lost"/> token. The application's callbacks run on the thread pool, never in the renewal
    /// loop.
    /// </summary>
    private async Task SignalLostAsync()
    {
        try
        {
            await _lost.CancelAsync().ConfigureAwait(false);
        }
        catch (AggregateException e)
        {
            Log.CallbackFailed(_keeper.Logger, $"registration on the Lost token of lease {Id}", e);
        }
    }

    /// <summary>
    /// Sets the expiry timer. If the process was paused between reading the clock and setting the timer, the timer
    /// would fire late, so it is set again.
    /// </summary>
    private void SetTimer()
    {
        TimeSpan set;
        do
        {
            set = NextExpiryCheckIn;
            _timer.Change(set, Timeout.InfiniteTimeSpan);
        }
        while (set - NextExpiryCheckIn > LatenessMax);
    }

    /// <summary>
    /// The delay until the next expiry check. It is capped, because a timer cannot wait longer than 49 days.
    /// </summary>
    private TimeSpan NextExpiryCheckIn => SafeFor is var left && left < ExpiryCheckDelayMax
        ? left : ExpiryCheckDelayMax;

    private void EndIfExpired()
    {
        if (SafeFor == TimeSpan.Zero) End();
        else SetTimer();
    }
}
