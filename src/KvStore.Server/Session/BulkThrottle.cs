using KvStore.Node.Admission;
using KvStore.Node.Time;

namespace KvStore.Server.Session;

/// <summary>Delays one transfer between a client and the node, such as a bulk load or a backup. Thread-safe.</summary>
/// <param name="admission">The adaptive budget and the configured limit.</param>
/// <param name="time">The node's clock.</param>
/// <param name="delay">Waits for the given time on that clock.</param>
internal sealed class BulkThrottle(BackgroundAdmission admission, ITimeSource time,
    Func<TimeSpan, CancellationToken, Task> delay)
{
    /// <summary>
    /// The longest pause after one message. It is half of the SDK's default timeout, so that the client does not treat
    /// the node as unresponsive.
    /// </summary>
    internal static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(5);

    /// <summary>Whether a limit is configured. Without one, <see cref="ObeyLimitAsync"/> has no effect.</summary>
    public bool IsLimited => admission.Limit.BytesPerSecond > 0;

    /// <summary>Charges a request to the budget and the limit, and completes when the next one may be read.</summary>
    public async Task PauseAfterAsync(int bytes, CancellationToken cancellationToken)
    {
        var began = time.Now;
        var admitted = admission.Charge(bytes, began);
        await ObeyLimitAsync(bytes, PauseMax, cancellationToken).ConfigureAwait(false);
        if (admitted - time.Now is { Ticks: > 0 } wait) await delay(wait, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Charges only the limit. Later calls repay the debt that remains after the longest pause.</summary>
    public async Task ObeyLimitAsync(int bytes, TimeSpan pauseMax, CancellationToken cancellationToken)
    {
        var began = time.Now;
        admission.Limit.Charge(this, bytes, began);
        while (time.Now - began < pauseMax && admission.Limit.DelayOf(this, time.Now) is { Ticks: > 0 } wait)
            await delay(wait, cancellationToken).ConfigureAwait(false);
    }
}
