using KvStore.Raft;

namespace KvStore.Node.Membership;

/// <summary>
/// Tells a learner that is nearly there from one that is not, by time: it is close behind when it holds all that the
/// leader's log held a little while ago. A share of the log would say little, since the rest of a long log is long.
/// </summary>
internal sealed class CatchUpMarks(TimeSpan behindMax)
{
    /// <summary>
    /// The end of the log at a time that lies between one and two times of <c>behindMax</c> back, and the next one to
    /// take its place.
    /// </summary>
    private (LogIndex Last, MonotonicTime At)? _before, _newest;

    public void Note(LogIndex last, MonotonicTime now)
    {
        if (_newest is { } newest && now < newest.At + behindMax) return;
        (_before, _newest) = (_newest, (last, now));
    }

    /// <param name="least">Has to be held however young it is.</param>
    public bool IsCloseBehind(LogIndex held, LogIndex least, MonotonicTime now) =>
        held >= least && _before is { } before && now < before.At + behindMax * 3 && held >= before.Last;
}
