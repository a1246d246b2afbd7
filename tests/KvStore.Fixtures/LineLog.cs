using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace KvStore.Fixtures;

/// <summary>Records log lines, so that a test can inspect them or wait for them.</summary>
internal sealed class LineLog : ILogger, ILoggerFactory
{
    private readonly BlockingCollection<string> _lines = [];

    public IReadOnlyList<string> Lines => [.. _lines];

    /// <summary>Consumes lines until one contains the words.</summary>
    public void Await(string words)
    {
        while (_lines.TryTake(out var line, Patiently.Limit))
            if (line.Contains(words, StringComparison.Ordinal)) return;
        throw new TimeoutException($"nobody said: {words}");
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) => _lines.Add(formatter(state, exception) + exception);

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
    }
}
