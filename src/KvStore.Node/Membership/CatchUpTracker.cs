using KvStore.Raft;

namespace KvStore.Node.Membership;

/// <summary>
/// Decides by time whether a follower has nearly caught up: it must have everything that the leader's log contained a
/// short while ago. A percentage would be a poor test, because a small fraction of a long log is still long.
/// </summary>
internal sealed class CatchUpTracker(TimeSpan behindMax)
{
    /// <summary>
    /// Two samples of the leader's last log index. Followers are compared with <c>_before</c>, which is one to two
    /// <c>behindMax</c> intervals old. <c>_newest</c> will replace it.
    /// </summary>
    private (LogIndex Last, MonotonicTime At)? _before, _newest;

    public void Note(LogIndex last, MonotonicTime now)
    {
        if (_newest is { } newest && now < newest.At + behindMax) return;
        (_before, _newest) = (_newest, (last, now));
    }

    /// <param name="least">The minimum index that the follower must have, even if that entry was appended only just
    /// now.</param>
    public bool IsCloseBehind(LogIndex held, LogIndex least, MonotonicTime now) =>
        held >= least && _before is { } before && now < before.At + behindMax * 3 && held >= before.Last;
}
