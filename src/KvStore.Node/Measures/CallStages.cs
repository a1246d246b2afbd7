using KvStore.Raft;

namespace KvStore.Node.Measures;

/// <summary>
/// The time that a call has spent in each stage, summed over all log entries that the call wrote. Only the thread that
/// currently works on the call may change it.
/// </summary>
internal struct CallStages
{
    public TimeSpan LockWait, Sync, Replication, Apply;

    /// <summary>The lock that the call waited for longest, if it is known.</summary>
    public LockConflict? Conflict;

    /// <summary>The last stage that the call's most recent log entry reached, and when that stage began.</summary>
    private (CallStage Stage, MonotonicTime Since) _last;

    public readonly TimeSpan Measured => LockWait + Sync + Replication + Apply;

    /// <summary>
    /// Adds the stage durations of one log entry. The entry may have failed before it reached all stages.
    /// </summary>
    public void Add(in WriteTimes times)
    {
        if (times.Appended == default) return;
        _last = (CallStage.Sync, times.Appended);
        if (times.Logged == default) return;
        Sync += times.Logged - times.Appended;
        _last = (CallStage.Replication, times.Logged);
        if (times.Committed == default) return;
        Replication += times.Committed - times.Logged;
        _last = (CallStage.Apply, times.Committed);
        if (times.Applied == default) return;
        Apply += times.Applied - times.Committed;
        _last = (CallStage.Other, times.Applied);
    }

    /// <summary>Adds the stage durations that were measured for a later step of the same call.</summary>
    public void Add(in CallStages later)
    {
        Conflict = later.LockWait > LockWait ? later.Conflict ?? Conflict : Conflict ?? later.Conflict;
        LockWait += later.LockWait;
        Sync += later.Sync;
        Replication += later.Replication;
        Apply += later.Apply;
        _last = later._last;
    }

    /// <summary>
    /// Divides the call's total duration among the stages. The result is indexed by <see cref="CallStage"/>.
    /// </summary>
    /// <param name="rest">The stage to which unmeasured time is attributed.</param>
    public readonly void Divide(MonotonicTime begin, MonotonicTime end, CallStage rest, Span<TimeSpan> stages)
    {
        stages.Clear();
        (stages[(int)CallStage.LockWait], stages[(int)CallStage.Sync]) = (LockWait, Sync);
        (stages[(int)CallStage.Replication], stages[(int)CallStage.Apply]) = (Replication, Apply);
        var open = _last.Since != default && end > _last.Since ? end - _last.Since : TimeSpan.Zero;
        stages[(int)_last.Stage] += open;
        if (end - begin - Measured - open is { Ticks: > 0 } unmeasured) stages[(int)rest] += unmeasured;
    }
}
