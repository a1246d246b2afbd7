using KvStore.Client.Leases;

namespace KvStore.Client.Internal.Leases;

/// <summary>A lease that its keeper renews until it is disposed. Thread-safe.</summary>
internal sealed class RenewedLease : ILeaseTerm
{
    /// <summary>How much the clocks of client and cluster may differ in rate.</summary>
    private const double ClockDriftMax = 0.05;
    private static readonly TimeSpan LookMax = TimeSpan.FromDays(1);
    private const int RenewalsPerTimeToLive = 3;
    private static readonly TimeSpan LatenessMax = TimeSpan.FromMilliseconds(1);

    private readonly KvLeases _leases;
    private readonly LeaseKeeper _keeper;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _lost = new();
    private readonly ITimer _timer;
    private readonly Lock _gate = new();
    /// <summary>
    /// Send time of the newest request that was confirmed, in timestamps. The lease lasts at least from then on.
    /// </summary>
    private long _confirmedSince;
    private bool _ended;
    private bool _disposed;

    public RenewedLease(KvLeases leases, LeaseKeeper keeper, TimeProvider time, KvLeaseId id, TimeSpan timeToLive,
        long confirmedSince)
    {
        (_leases, _keeper, _time, Id, TimeToLive, _confirmedSince) = (leases, keeper, time, id, timeToLive,
            confirmedSince);
        Lost = _lost.Token;
        _timer = time.CreateTimer(static lease => ((RenewedLease)lease!).Look(), this, Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan);
        SetTimer();
        keeper.Add(this);
    }

    public KvLeaseId Id { get; }

    public TimeSpan TimeToLive { get; }

    public CancellationToken Lost { get; }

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
        if (!Volatile.Read(ref _ended) && !_leases.IsClosed) await _leases.RevokeIfThereAsync(Id).ConfigureAwait(false);
        _lost.Dispose();
    }

    public void StopRenewal() => _keeper.Remove(this);

    /// <summary>
    /// From now on until it has to be renewed: a third of its time to live after the newest confirmation.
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

    /// <summary>The cluster says that it has ended, or it could have.</summary>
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

    /// <summary>The application's registrations run on the thread pool, never on the keeper's loop.</summary>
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
    /// Set again when the process stood still between the look at the clock and the timer: it would be late by as much.
    /// </summary>
    private void SetTimer()
    {
        TimeSpan set;
        do
        {
            set = LookIn;
            _timer.Change(set, Timeout.InfiniteTimeSpan);
        }
        while (set - LookIn > LatenessMax);
    }

    /// <summary>A timer takes no more than 49 days.</summary>
    private TimeSpan LookIn => SafeFor is var left && left < LookMax ? left : LookMax;

    private void Look()
    {
        if (SafeFor == TimeSpan.Zero) End();
        else SetTimer();
    }
}
