using Microsoft.Extensions.Logging;

namespace KvStore.Backup.Progress;

/// <summary>Forwards notices to the application's logger.</summary>
internal static partial class BackupLogMessages
{
    public static Notices ToNotices(ILogger logger) =>
        new(message => Inform(logger, message), message => Warn(logger, message));

    [LoggerMessage(1, LogLevel.Information, "{Message}")]
    private static partial void Inform(ILogger logger, string message);

    [LoggerMessage(2, LogLevel.Warning, "{Message}")]
    private static partial void Warn(ILogger logger, string message);
}
