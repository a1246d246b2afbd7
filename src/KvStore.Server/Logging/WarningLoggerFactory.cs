using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Logging;

/// <summary>
/// Loggers for the node's web host that pass on only warnings and errors, regardless of the level of the target log.
/// They never write a line per request.
/// </summary>
internal sealed class WarningLoggerFactory(ILoggerFactory loggers) : ILoggerFactory
{
    private static readonly string[] Silent =
    [
        // Disable this category, because the host creates an Activity and a logging scope for every request if it is
        // enabled at any level. Handler failures are still logged, by gRPC.
        "Microsoft.AspNetCore.Hosting.Diagnostics",
        // This category logs once per second while the node is not ready. The node itself logs changes of readiness.
        "Microsoft.Extensions.Diagnostics.HealthChecks",
        // This category logs a failed start, which the code that starts the node already reports.
        "Microsoft.Extensions.Hosting.Internal.Host",
    ];

    public ILogger CreateLogger(string categoryName) =>
        Silent.Any(silent => categoryName.StartsWith(silent, StringComparison.Ordinal))
            ? NullLogger.Instance : new WarningLogger(loggers.CreateLogger(categoryName));

    public void AddProvider(ILoggerProvider provider) =>
        throw new NotSupportedException("The log belongs to the application.");

    /// <summary>The wrapped factory is not disposed, because it belongs to the application.</summary>
    public void Dispose()
    {
    }

    private sealed class WarningLogger(ILogger logger) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning && logger.IsEnabled(logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (IsClientDisconnect(exception)) logger.Log(LogLevel.Debug, eventId, state, exception, formatter);
            else if (IsEnabled(logLevel)) logger.Log(logLevel, eventId, state, exception, formatter);
        }

        /// <summary>
        /// A call that its caller has cancelled, or whose deadline has passed, is not a failure of the node. Kestrel
        /// and gRPC have no exception types for a stream that was closed while its handler still used it.
        /// </summary>
        private static bool IsClientDisconnect(Exception? exception) => exception switch
        {
            ConnectionResetException or ConnectionAbortedException or OperationCanceledException => true,
            IOException => exception.Message == "The client reset the request stream.",
            // gRPC tries to reset the stream of a cancelled call, but Kestrel has already finished the request.
            ObjectDisposedException =>
                exception.StackTrace?.Contains("ServerCallContext.CancelRequest", StringComparison.Ordinal) == true,
            // A cancellation token collects the exceptions of its callbacks.
            AggregateException callbacks => callbacks.InnerExceptions.All(IsClientDisconnect),
            _ => false,
        };
    }
}
