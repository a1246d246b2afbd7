using Microsoft.Extensions.Logging;

namespace KvStore.ServiceDiscovery.Internal;

internal static partial class Log
{
    [LoggerMessage(1, LogLevel.Warning,
        "Watching the service '{Service}' failed. Its last known instances are used until a retry succeeds.")]
    public static partial void WatchFailed(ILogger logger, string service, Exception error);

    [LoggerMessage(2, LogLevel.Warning,
        "An instance of the service '{Service}' is ignored, because '{Address}' is neither a URL nor HOST:PORT.")]
    public static partial void InvalidAddress(ILogger logger, string service, string address);

    [LoggerMessage(3, LogLevel.Warning,
        "This instance of the service '{Service}' could not deregister. It stays listed until its lease expires.")]
    public static partial void DeregistrationFailed(ILogger logger, string service, Exception error);

    [LoggerMessage(4, LogLevel.Warning,
        "The cluster did not list the service '{Service}' in time. Its last known instances or the next provider "
        + "are used until the cluster responds.")]
    public static partial void LookupFailed(ILogger logger, string service, Exception error);
}
