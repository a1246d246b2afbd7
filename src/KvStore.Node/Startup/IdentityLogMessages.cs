using Microsoft.Extensions.Logging;

namespace KvStore.Node.Startup;

/// <summary>Log messages about copied and restored data directories.</summary>
internal static partial class IdentityLogMessages
{
    [LoggerMessage(60, LogLevel.Error,
        "The data directory {Directory} was rolled back to an older copy: {Evidence}. Its replicas no longer vote. "
        + "They are rebuilt from the other nodes; see docs/operating/copies.md")]
    public static partial void RolledBack(ILogger logger, string directory, string evidence);

    [LoggerMessage(61, LogLevel.Warning,
        "Token differs from the one that this node of cluster {Cluster} was first started with. The node remains a "
        + "member of that cluster, but it will refuse to start if its peer addresses change as well")]
    public static partial void TokenChanged(ILogger logger, string cluster);

    [LoggerMessage(62, LogLevel.Warning,
        "Token or the peer addresses have changed since cluster {Cluster} was created. The node remains a member of "
        + "that cluster, and records the current Token as the correct one")]
    public static partial void TokenAdopted(ILogger logger, string cluster);

    [LoggerMessage(63, LogLevel.Warning,
        "The data directory {Directory} was separated from cluster {Original} and now belongs to cluster {Cluster}")]
    public static partial void Separated(ILogger logger, string directory, string original, string cluster);

    [LoggerMessage(64, LogLevel.Warning, "The file {File} could not be written to the data directory: {Reason}")]
    public static partial void NotStored(ILogger logger, string file, string reason);

    [LoggerMessage(65, LogLevel.Warning, "The file {File} in the data directory is corrupted and is ignored: {Reason}")]
    public static partial void Ignored(ILogger logger, string file, string reason);
}
