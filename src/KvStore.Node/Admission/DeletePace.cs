using KvStore.Node.Time;
using KvStore.Node.Workers;

namespace KvStore.Node.Admission;

/// <summary>
/// Pauses the worker that applies one large delete while the background budget is used up. The group's other commands
/// wait for the delete, so a pause lasts no longer than the work before it, and all pauses together at most a second.
/// </summary>
internal sealed class DeletePace(BackgroundAdmission admission, ITimeSource time, IWorkerHost host)
{
    /// <summary>Each key takes two steps of about a microsecond: it is found, and later deleted.</summary>
    internal const int StepsPerPiece = 512, PausesMax = 2000;
    private const int BytesPerStep = 32;

    internal static readonly TimeSpan PauseMax = TimeSpan.FromMicroseconds(500);

    private int _steps, _pauses;

    public void Step()
    {
        if (++_steps < StepsPerPiece) return;
        _steps = 0;
        var now = time.Now;
        var wait = admission.Charge(StepsPerPiece * BytesPerStep, now) - now;
        if (wait > TimeSpan.Zero && ++_pauses <= PausesMax) host.Pause(wait < PauseMax ? wait : PauseMax);
    }
}
