using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>
/// Keeps a snapshot readable by renewing its retention hold in the background. The hold prevents the compaction of the
/// snapshot's history. Disposing this object stops the renewals, and the hold then expires. <see cref="ReleaseAsync"/>
/// removes the hold at once.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class KvSnapshotHold : IAsyncDisposable
{
    /// <summary>The number of renewals per TTL. It lets the hold survive several failed renewals in a row.</summary>
    private const int RenewalsPerTimeToLive = 6;

    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The call that sets the TTL of the hold, or null if the cluster has refused the hold.</summary>
    private readonly Func<TimeSpan, CancellationToken, Task>? _hold;
    private readonly Action<string> _warn;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _renewals;

    private KvSnapshotHold(Func<TimeSpan, CancellationToken, Task>? hold, TimeSpan timeToLive, TimeProvider time,
        Action<string> warn)
    {
        (_hold, _warn) = (hold, warn);
        _renewals = hold is null ? Task.CompletedTask : RenewAsync(hold, timeToLive, time);
    }

    /// <summary>
    /// Creates a retention hold, or takes over the existing hold with this id. Take the snapshot after this call, so
    /// that the hold protects it from compaction.
    /// </summary>
    /// <remarks>
    /// If a disk is nearly full or a range has too many holds, the result retains nothing. The snapshot is then
    /// readable only until it is compacted.
    /// </remarks>
    /// <param name="history">The history of the cluster.</param>
    /// <param name="scope">The keys of the snapshot.</param>
    /// <param name="id">A random number that identifies the hold.</param>
    /// <param name="timeToLive">How long the hold lasts after its last renewal, at most one hour.</param>
    /// <param name="time">The clock that schedules the renewals.</param>
    /// <param name="warn">Receives a message when the hold is refused, or a renewal or the release fails.</param>
    /// <param name="cancellationToken">Cancels the call, which may still place the hold.</param>
    public static async Task<KvSnapshotHold> PlaceAsync(IKvHistory history, KvSnapshotScope scope, ulong id,
        TimeSpan timeToLive, TimeProvider time, Action<string> warn, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(history);
        return await PlaceAsync((duration, token) => history.HoldSnapshotAsync(scope, id, duration, token), timeToLive,
            time, warn, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Creates a retention hold whose scope the caller chooses again for each renewal.</summary>
    /// <param name="hold">Calls <see cref="IKvHistory.HoldSnapshotAsync"/> with the given TTL.</param>
    /// <param name="timeToLive">How long the hold lasts after its last renewal, at most one hour.</param>
    /// <param name="time">The clock that schedules the renewals.</param>
    /// <param name="warn">Receives a message when the hold is refused, or a renewal or the release fails.</param>
    /// <param name="cancellationToken">Cancels the call, which may still place the hold.</param>
    public static async Task<KvSnapshotHold> PlaceAsync(Func<TimeSpan, CancellationToken, Task> hold,
        TimeSpan timeToLive, TimeProvider time, Action<string> warn, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(hold);
        ArgumentNullException.ThrowIfNull(time);
        ArgumentNullException.ThrowIfNull(warn);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeToLive, TimeSpan.Zero);
        try
        {
            await hold(timeToLive, cancellationToken).ConfigureAwait(false);
        }
        catch (KvResourceExhaustedException e)
        {
            warn($"continuing without a retention hold, so heavy writes may compact the snapshot ({e.Message})");
            return new KvSnapshotHold(hold: null, timeToLive, time, warn);
        }
        return new KvSnapshotHold(hold, timeToLive, time, warn);
    }

    /// <summary>
    /// Removes the retention hold. A failure is reported as a warning instead of an exception, because the hold expires
    /// anyway.
    /// </summary>
    public async Task ReleaseAsync()
    {
        await DisposeAsync().ConfigureAwait(false);
        if (_hold is null) return;
        using var timeout = new CancellationTokenSource(ReleaseTimeout, Ambient.Time);
        try
        {
            await _hold(TimeSpan.Zero, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvException or OperationCanceledException)
        {
            _warn($"the snapshot's retention hold could not be released and will expire instead: {e.Message}");
        }
    }

    /// <summary>Stops the renewals.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested) return;
        _stop.Cancel();
        await _renewals.ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task RenewAsync(Func<TimeSpan, CancellationToken, Task> hold, TimeSpan timeToLive, TimeProvider time)
    {
        using var timer = new PeriodicTimer(timeToLive / RenewalsPerTimeToLive, time);
        using var registration = _stop.Token.Register(timer.Dispose);
        while (await timer.WaitForNextTickAsync().ConfigureAwait(false))
        {
            try
            {
                await hold(timeToLive, _stop.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (_stop.IsCancellationRequested)
            {
                return;
            }
            catch (KvException e)
            {
                _warn($"the snapshot's retention hold could not be renewed: {e.Message}; trying again");
            }
        }
    }
}
