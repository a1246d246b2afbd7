using Microsoft.Extensions.Logging;

namespace KvStore.Server.Membership;

internal static partial class JoinLogMessages
{
    [LoggerMessage(1, LogLevel.Information, "Joined as node {Node} of cluster {Cluster}.")]
    public static partial void Joined(ILogger logger, ulong node, string cluster);

    [LoggerMessage(2, LogLevel.Warning, "Waiting to join the cluster. The response from {Url} was: {Reason}")]
    public static partial void Waits(ILogger logger, string url, string reason);
}
