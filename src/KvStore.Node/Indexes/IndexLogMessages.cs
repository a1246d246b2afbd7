using Microsoft.Extensions.Logging;

namespace KvStore.Node.Indexes;

/// <summary>The log messages about indexes. They contain no values of records.</summary>
internal static partial class IndexLogMessages
{
    [LoggerMessage(2300, LogLevel.Information, "The index {Index} is ready; its build has read {Records} records")]
    public static partial void Built(ILogger logger, IndexName index, ulong records);

    [LoggerMessage(2301, LogLevel.Warning,
        "The build of the index {Index} has failed; kvctl index list shows the record that must be corrected")]
    public static partial void BuildFailed(ILogger logger, IndexName index);

    [LoggerMessage(2302, LogLevel.Warning, "The build of the index {Index} is delayed: {Reason}")]
    public static partial void BuildDelayed(ILogger logger, IndexName index, string reason);

    [LoggerMessage(2303, LogLevel.Warning, "The index {Index} is being rebuilt after a recovery from quorum loss")]
    public static partial void Rebuilding(ILogger logger, IndexName index);
}
