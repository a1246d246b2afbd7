using KvStore.Raft;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Memory;

internal static partial class MemoryLogMessages
{
    [LoggerMessage(170, LogLevel.Warning,
        "The node uses {Used} of {Limit} MiB of memory ({Uses}), so it {Measure}. Raise its memory limit, add nodes "
        + "or delete data")]
    public static partial void Short(ILogger logger, long used, long limit, string uses, string measure);

    [LoggerMessage(171, LogLevel.Information, "The node has enough memory again, and uses {Used} of {Limit} MiB")]
    public static partial void Recovered(ILogger logger, long used, long limit);

    [LoggerMessage(173, LogLevel.Warning,
        "Group {Group}: a checkpoint was postponed for lack of memory, so the log keeps growing. Raise the node's "
        + "memory limit")]
    public static partial void CheckpointPostponed(ILogger logger, GroupId group);
}
