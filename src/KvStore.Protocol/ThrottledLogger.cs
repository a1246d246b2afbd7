using System.Text;
using KvStore.Shared.Text;
using Microsoft.Extensions.Logging;

namespace KvStore.Protocol;

/// <summary>
/// Rate-limits repeated warnings and errors, because a failing operation may be retried many times per second for
/// hours. A message is logged the first time, and then once per minute with its repeat count. Two messages are equal if
/// their event ids and all their arguments except counts are equal. Control characters are escaped, because messages
/// quote names that clients choose. Thread-safe.
/// </summary>
internal sealed class ThrottledLogger(ILogger logger, TimeProvider time) : ILogger
{
    private static readonly TimeSpan Pace = TimeSpan.FromMinutes(1);
    /// <summary>The maximum number of distinct messages to track. At this limit, the table is cleared.</summary>
    private const int LinesMax = 1000;
    /// <summary>Arguments whose names end with this suffix are ignored when messages are compared.</summary>
    private const string Count = "Count";

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Line> _lines = new(StringComparer.Ordinal);

    private sealed class Line
    {
        public long WrittenAt { get; set; }
        public int Withheld { get; set; }
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => logger.BeginScope(state);

    public bool IsEnabled(LogLevel logLevel) => logger.IsEnabled(logLevel);

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        var withheld = 0;
        if (logLevel >= LogLevel.Warning && state is IReadOnlyList<KeyValuePair<string, object?>> values
            && !MayWrite(KeyOf(eventId, values), out withheld))
            return;
        var suffix = withheld == 0 ? "" : $" (repeated {withheld} times since it was last logged)";
        // Log providers print exceptions unescaped, so an exception with control characters is appended to the message
        // instead.
        var inlined = HasControlCharacters(exception) ? $" {exception}" : "";
        logger.Log(logLevel, eventId, state, inlined.Length == 0 ? exception : null,
            (said, _) => ControlCharacters.Escape(formatter(said, exception) + suffix + inlined));
    }

    private static bool HasControlCharacters(Exception? exception) => exception is not null
        && (ControlCharacters.Escape(exception.Message) != exception.Message
            || HasControlCharacters(exception.InnerException));

    private bool MayWrite(string key, out int withheld)
    {
        withheld = 0;
        lock (_lock)
        {
            if (_lines.Count >= LinesMax) _lines.Clear();
            if (!_lines.TryGetValue(key, out var line)) _lines.Add(key, line = new Line());
            else if (time.GetElapsedTime(line.WrittenAt) < Pace)
            {
                line.Withheld++;
                return false;
            }
            withheld = line.Withheld;
            (line.WrittenAt, line.Withheld) = (time.GetTimestamp(), 0);
            return true;
        }
    }

    private static string KeyOf(EventId eventId, IReadOnlyList<KeyValuePair<string, object?>> values)
    {
        var key = new StringBuilder().Append(eventId.Id);
        foreach (var (name, value) in values)
            if (!name.EndsWith(Count, StringComparison.Ordinal)) key.Append('\n').Append(value);
        return key.ToString();
    }
}
