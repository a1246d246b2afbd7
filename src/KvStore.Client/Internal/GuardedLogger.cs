using KvStore.Client.Internal.Telemetry;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal;

/// <summary>Keeps the exceptions of the application's logger out of the SDK's background loops.</summary>
internal sealed class GuardedLogger(ILogger logger) : ILogger
{
    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => logger.BeginScope(state);

    public bool IsEnabled(LogLevel logLevel)
    {
        try
        {
            return logger.IsEnabled(logLevel);
        }
        catch (Exception e)
        {
            ListenerFailures.Instance.ListenerFailed(e.ToString());
            return false;
        }
    }

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        try
        {
            logger.Log(logLevel, eventId, state, exception, formatter);
        }
        catch (Exception e)
        {
            ListenerFailures.Instance.ListenerFailed(e.ToString());
        }
    }
}
