using Microsoft.Extensions.Logging;

namespace KvStore.Server.Membership;

internal static partial class JoinLog
{
    [LoggerMessage(1, LogLevel.Information, "This is node {Node} of cluster {Cluster} from here on.")]
    public static partial void Joined(ILogger logger, ulong node, string cluster);

    [LoggerMessage(2, LogLevel.Warning, "Waits for a place in the cluster; {Url} says: {Reason}")]
    public static partial void Waits(ILogger logger, string url, string reason);
}
