using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Keeps the lines that an operator would see.</summary>
internal sealed class RecordedLog : ILogger
{
    private readonly List<string> _lines = [];

    /// <summary>Returns the lines since the last call.</summary>
    public string[] Take()
    {
        lock (_lines)
        {
            string[] lines = [.. _lines];
            _lines.Clear();
            return lines;
        }
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        lock (_lines) _lines.Add(formatter(state, exception));
    }
}
