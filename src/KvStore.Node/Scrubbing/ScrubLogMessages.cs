using Microsoft.Extensions.Logging;

namespace KvStore.Node.Scrubbing;

internal static partial class ScrubLogMessages
{
    [LoggerMessage(4101, LogLevel.Error, "Corruption in {Path}: {Problem}. {Remedy}")]
    public static partial void Found(ILogger logger, string path, string problem, string remedy);

    [LoggerMessage(4102, LogLevel.Information, "The corruption in {Path} is gone")]
    public static partial void Repaired(ILogger logger, string path);

    [LoggerMessage(4103, LogLevel.Information, "Verified {Bytes} bytes of stored data; {Findings} files are corrupt")]
    public static partial void Completed(ILogger logger, long bytes, int findings);

    [LoggerMessage(4104, LogLevel.Warning, "The scrubber cannot use {What} and will try again: {Reason}")]
    public static partial void Postponed(ILogger logger, string what, string reason);
}
