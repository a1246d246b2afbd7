using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace KvStore.Server.Logging;

/// <summary>
/// Writes the log of a node process to standard output, with one line per message. If the output is not read, lines are
/// dropped so that logging never blocks the node.
/// </summary>
internal static class ConsoleLogging
{
    private const int QueuedMessagesMax = 10_000;

    /// <param name="settings">Supplies the current log levels for each message.</param>
    public static ILoggerFactory Create(LiveSettings settings) => LoggerFactory.Create(logging =>
    {
        logging.SetMinimumLevel(LogLevel.Trace).AddFilter((category, level) =>
            settings.LogLevels.Allows(category, level));
        logging.AddConsole(console =>
        {
            console.MaxQueueLength = QueuedMessagesMax;
            console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
        });
        if (settings.Options.LogFormat == KvStoreServerOptions.JsonLog) logging.AddJsonConsole(Describe);
        else
            logging.AddSimpleConsole(format =>
            {
                Describe(format);
                format.SingleLine = true;
                format.ColorBehavior = LoggerColorBehavior.Disabled;
            });
    });

    private static void Describe(ConsoleFormatterOptions format)
    {
        format.UseUtcTimestamp = true;
        // The text format needs a space between the timestamp and the level.
        format.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ" + (format is SimpleConsoleFormatterOptions ? " " : "");
    }
}
