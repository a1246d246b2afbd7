using Microsoft.Extensions.Logging;

namespace KvStore.Node.Health;

internal static partial class HealthLogMessages
{
    [LoggerMessage(430, LogLevel.Warning,
        "This node is much slower than its peers because of {Cause} ({Milliseconds} ms per {Measure}). It hands over "
        + "its leaderships, and takes none until it has been healthy for {Seconds} s")]
    public static partial void Sick(ILogger logger, string cause, long milliseconds, string measure, long seconds);

    [LoggerMessage(431, LogLevel.Information, "This node has recovered from {Cause}, and takes leaderships again")]
    public static partial void Healthy(ILogger logger, string cause);
}
