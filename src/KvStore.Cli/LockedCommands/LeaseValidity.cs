using KvStore.Client.Elections;
using KvStore.Client.Locks;

namespace KvStore.Cli.LockedCommands;

/// <summary>The remaining validity of a lock or leadership, which limits how long a command may run under it.</summary>
/// <param name="TimeToLive">The time for which the lock stays held after its last renewal.</param>
/// <param name="SafeFor">Returns the time for which the lock is guaranteed to stay held without another
/// renewal.</param>
/// <param name="Lost">Cancelled when the lock is no longer guaranteed to be held.</param>
/// <param name="Time">The clock.</param>
internal sealed record LeaseValidity(TimeSpan TimeToLive, Func<TimeSpan> SafeFor, CancellationToken Lost,
    TimeProvider Time)
{
    private static readonly TimeSpan NoticeMax = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan KillTime = TimeSpan.FromMilliseconds(20);
    /// <summary>Timers stop while the machine sleeps, so a wait reads the remaining validity this often.</summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    public static LeaseValidity Of(KvLock held, TimeSpan timeToLive) =>
        new(timeToLive, () => held.SafeFor, held.Lost, Ambient.Time);

    public static LeaseValidity Of(KvLeadership led, TimeSpan timeToLive) =>
        new(timeToLive, () => led.SafeFor, led.Lost, Ambient.Time);

    /// <summary>
    /// The remaining validity at which the command receives SIGTERM. By then the lock has not been renewed for at least
    /// two thirds of its TTL, so two renewals have failed.
    /// </summary>
    public TimeSpan Notice => TimeToLive / 4 < NoticeMax ? TimeToLive / 4 : NoticeMax;

    /// <summary>
    /// The remaining validity at which the command receives SIGKILL, so that it exits before another client can acquire
    /// the lock.
    /// </summary>
    public TimeSpan Last => TimeToLive / 20 > KillTime ? TimeToLive / 20 : KillTime;

    /// <summary>Waits until at most the given validity remains, the lock is lost, or the token is cancelled.</summary>
    public async Task WaitUntilRemainingAsync(TimeSpan left, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(Lost, cancellationToken);
        while (!end.IsCancellationRequested && SafeFor() - left is var more && more > TimeSpan.Zero)
            await Task.Delay(more < CheckInterval ? more : CheckInterval, Time, end.Token).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing);
    }
}
