using KvStore.Node.Admission;
using KvStore.Node.Time;

namespace KvStore.Server.Session;

/// <summary>
/// Delays the requests of one bulk-load stream, so that they obey both the node's adaptive background budget and its
/// configured rate limit.
/// </summary>
/// <param name="admission">The budget and the limit.</param>
/// <param name="time">The node's clock.</param>
/// <param name="delay">Waits for the given time on that clock.</param>
internal sealed class BulkThrottle(BackgroundAdmission admission, ITimeSource time,
    Func<TimeSpan, CancellationToken, Task> delay)
{
    /// <summary>
    /// The longest pause after one request. It is half of the SDK's default timeout, so that the client does not treat
    /// the node as unresponsive. Later requests repay the remaining debt.
    /// </summary>
    internal static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(5);

    private readonly TransferShare _share = new(admission.Limit);

    /// <summary>Charges a request, and completes when the next one may be read.</summary>
    public async Task PauseAfterAsync(int bytes, CancellationToken cancellationToken)
    {
        var began = time.Now;
        _share.Charge(bytes, began);
        var admitted = admission.Charge(bytes, began);
        if (admitted > began) await delay(admitted - began, cancellationToken).ConfigureAwait(false);
        while (time.Now - began < PauseMax && _share.Delay(time.Now) is { Ticks: > 0 } wait)
            await delay(wait, cancellationToken).ConfigureAwait(false);
    }
}
