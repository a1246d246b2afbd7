using KvStore.Raft;
using KvStore.StateMachine;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.HandOffs;

internal static partial class HandOffLogMessages
{
    [LoggerMessage(100, LogLevel.Information,
        "Hand-off {Id} of range {Range} from group {Source} to group {Target} is complete. The new range is {Moved}")]
    public static partial void Committed(ILogger logger, ulong id, RangeId range, GroupId source, GroupId target,
        RangeId moved);

    [LoggerMessage(101, LogLevel.Information,
        "Hand-off {Id} of range {Range} was aborted, and the range stays in group {Source}: {Reason}")]
    public static partial void Aborted(ILogger logger, ulong id, RangeId range, GroupId source, string reason);

    [LoggerMessage(102, LogLevel.Debug, "Group {Group}: a hand-off was interrupted and will be resumed: {Reason}")]
    public static partial void Interrupted(ILogger logger, GroupId group, string reason);

    [LoggerMessage(103, LogLevel.Warning,
        "Group {Group} lost steps of hand-off {Id} in a recovery and has now applied its outcome. Keys of range "
        + "{Range} may be missing or outdated; compare them with a backup")]
    public static partial void Replayed(ILogger logger, GroupId group, ulong id, RangeId range);

    [LoggerMessage(104, LogLevel.Warning,
        "The cluster map lost hand-offs in a recovery. It now lists the ranges that the groups own: {Ranges}")]
    public static partial void Adopted(ILogger logger, string ranges);
}
