using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Hosting;

/// <summary>The log messages of singleton workers.</summary>
internal static partial class SingletonLogMessages
{
    [LoggerMessage(90, LogLevel.Information, "This instance runs {Name}, with fencing token {Token}")]
    public static partial void Elected(ILogger logger, string name, ulong token);

    [LoggerMessage(91, LogLevel.Warning, "This instance has lost the leadership of {Name} and stopped its worker")]
    public static partial void Lost(ILogger logger, string name);

    [LoggerMessage(92, LogLevel.Error, "Running {Name} failed, and this instance will campaign again in {Delay}")]
    public static partial void Failed(ILogger logger, string name, TimeSpan delay, Exception exception);
}
