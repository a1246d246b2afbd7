using KvStore.Server.Logging;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Tests.Hosting;

/// <summary>A key or a name in a log message cannot forge lines or send commands to a terminal.</summary>
public sealed class LogEscapingTests
{
    [Fact]
    public void A_node_escapes_control_characters_in_its_log()
    {
        using var log = new LineLog();
        using var loggers = new ThrottledLoggerFactory(log);
        loggers.CreateLogger("test").Log(LogLevel.Warning, default, "key a\nb\u001b[2J", null, (text, _) => text);
        log.Await(@"key a\nb\x1b[2J");
    }
}
