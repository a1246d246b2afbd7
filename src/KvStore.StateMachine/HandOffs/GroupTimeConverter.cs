namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// Converts a time from the clock of the group that gives up a range to the clock of the group that receives it. The
/// source's clock is read before the target's, so the conversion can delay a deadline but never bring it forward.
/// </summary>
internal readonly record struct GroupTimeConverter(ulong SourceNow, ulong TargetNow)
{
    /// <summary>Converts a deadline. The result is never 0, because 0 stands for no deadline.</summary>
    public ulong Deadline(ulong time) => time == ulong.MaxValue
        ? time : (ulong)Int128.Clamp((Int128)time + TargetNow - SourceNow, 1, ulong.MaxValue);

    /// <summary>Converts a past time. The result is never later than the target's current time.</summary>
    public ulong Past(ulong time) => Math.Min(Deadline(time), TargetNow);
}
