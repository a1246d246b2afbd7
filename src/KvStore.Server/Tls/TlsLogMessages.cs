using Microsoft.Extensions.Logging;

namespace KvStore.Server.Tls;

internal static partial class TlsLogMessages
{
    [LoggerMessage(1, LogLevel.Warning, "Refused a connection from {Remote}: {Reason}")]
    public static partial void CallerRefused(ILogger logger, string remote, string reason);

    [LoggerMessage(2, LogLevel.Warning,
        "{Port}: more than {Max} connections have not completed their TLS handshake, so the one that has been silent "
        + "longest was closed.")]
    public static partial void IdleHandshakeClosed(ILogger logger, string port, int max);
}
