using KvStore.Node;
using Microsoft.Extensions.Logging;

namespace KvStore.Server;

internal static partial class ServerLog
{
    [LoggerMessage(1, LogLevel.Information,
        "Node {Node} serves clients on {Client}, peers on {Peer}, HTTP on {Http}; data in {Directory}.")]
    public static partial void Started(ILogger logger, ulong node, string client, string peer, string http,
        string directory);

    [LoggerMessage(2, LogLevel.Information, "Stopping.")]
    public static partial void Stopping(ILogger logger);

    [LoggerMessage(3, LogLevel.Critical, "The node stops: {Where} failed.")]
    public static partial void Failed(ILogger logger, string where, Exception exception);

    [LoggerMessage(5, LogLevel.Warning, "{Warning}")]
    public static partial void Settings(ILogger logger, string warning);

    [LoggerMessage(6, LogLevel.Information,
        "Nobody can dial ClientAddress {Address}: a client is told the address by which it reached this node. Where "
        + "that is not right, set ClientAddress to the one for clients, and ClientListenAddress to {Listen}.")]
    public static partial void NoClientAddress(ILogger logger, string address, System.Net.IPEndPoint listen);

    [LoggerMessage(7, LogLevel.Warning,
        "No other machine can dial PeerAddress {Address}: set it, here and in Founders, to where the other nodes reach "
        + "this one, and PeerListenAddress to {Listen}.")]
    public static partial void NoPeerAddress(ILogger logger, string address, System.Net.IPEndPoint listen);

    [LoggerMessage(8, LogLevel.Warning,
        "{Port}: {Max} connections are open, {Refused} more were refused since this was last said. More are possible "
        + "when the process may open more files (ulimit -n, LimitNOFILE).")]
    public static partial void ConnectionsRefused(ILogger logger, string port, int max, long refused);

    [LoggerMessage(9, LogLevel.Warning,
        "Slow: {Operation} took {Total} ms: queue {Queue}, log {Log}, quorum {Quorum}, apply {Apply}, answer {Answer} "
        + "({Count} in its batch, {Withheld} slow batches before it were not written).")]
    public static partial void SlowWrite(ILogger logger, string operation, long total, long queue, long log,
        long quorum, long apply, long answer, int count, long withheld);

    [LoggerMessage(10, LogLevel.Warning,
        "Slow: {Operation} took {Total} ms ({Count} in its batch, error: {Error}, {Withheld} slow batches before it "
        + "were not written).")]
    public static partial void SlowCall(ILogger logger, string operation, long total, int count, NodeErrorCode? error,
        long withheld);

    [LoggerMessage(14, LogLevel.Warning, "No metrics can be sent to {Receiver}: {Reason}")]
    public static partial void MetricsNotSent(ILogger logger, Uri receiver, string reason);

    [LoggerMessage(11, LogLevel.Information, "The configuration file was read again. {Setting} is {Value} now.")]
    public static partial void SettingChanged(ILogger logger, string setting, string value);

    [LoggerMessage(12, LogLevel.Warning,
        "The configuration file was read again. {Setting} takes effect when the node starts the next time.")]
    public static partial void SettingWaits(ILogger logger, string setting);

    [LoggerMessage(13, LogLevel.Warning, "The configuration file has changed and is not used: {Reason}")]
    public static partial void SettingsRefused(ILogger logger, string reason);

    [LoggerMessage(30, LogLevel.Error, "A line of the audit log is lost: {Reason}")]
    public static partial void AuditLineLost(ILogger logger, string reason);
}
