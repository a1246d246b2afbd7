using KvStore.Raft;
using KvStore.StateMachine;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Balancing;

internal static partial class BalancingLogMessages
{
    [LoggerMessage(150, LogLevel.Information,
        "Balancing has begun hand-off {Id} of range {Range} from group {Source} to group {Target}: {Reason}")]
    public static partial void Begun(ILogger logger, long id, RangeId range, GroupId source, GroupId target,
        string reason);

    [LoggerMessage(151, LogLevel.Debug, "Balancing could not begin a hand-off of range {Range}: {Reason}")]
    public static partial void NotBegun(ILogger logger, RangeId range, string reason);
}
