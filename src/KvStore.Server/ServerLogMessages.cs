using KvStore.Node;
using Microsoft.Extensions.Logging;

namespace KvStore.Server;

internal static partial class ServerLogMessages
{
    [LoggerMessage(350, LogLevel.Warning, "This node uses the portable platform layer, which is meant for development. "
        + "A power failure or a disk error can lose acknowledged writes")]
    public static partial void DevelopmentPlatform(ILogger logger);

    [LoggerMessage(420, LogLevel.Information, "Starting KvStore {Release} on .NET {Runtime}.")]
    public static partial void Starting(ILogger logger, string release, Version runtime);

    [LoggerMessage(421, LogLevel.Warning, "{Warning}")]
    public static partial void WorkaroundInactive(ILogger logger, string warning);

    [LoggerMessage(1, LogLevel.Information,
        "Node {Node} serves clients on {Client}, peers on {Peer}, HTTP on {Http}; data in {Directory}.")]
    public static partial void Started(ILogger logger, ulong node, string client, string peer, string http,
        string directory);

    [LoggerMessage(2, LogLevel.Information, "Stopping.")]
    public static partial void Stopping(ILogger logger);

    [LoggerMessage(3, LogLevel.Critical, "The node is stopping because {Where} failed.")]
    public static partial void Failed(ILogger logger, string where, Exception exception);

    [LoggerMessage(5, LogLevel.Warning, "{Warning}")]
    public static partial void Settings(ILogger logger, string warning);

    [LoggerMessage(6, LogLevel.Information,
        "ClientAddress {Address} is not routable, so each client is given the address at which it reached this node. "
        + "If that is wrong, set ClientAddress to the address for clients and ClientListenAddress to {Listen}.")]
    public static partial void NoClientAddress(ILogger logger, string address, System.Net.IPEndPoint listen);

    [LoggerMessage(7, LogLevel.Warning,
        "PeerAddress {Address} is not routable. Set it, here and in Founders, to the address at which other nodes "
        + "reach this node, and set PeerListenAddress to {Listen}.")]
    public static partial void NoPeerAddress(ILogger logger, string address, System.Net.IPEndPoint listen);

    [LoggerMessage(8, LogLevel.Warning,
        "{Port}: the limit of {Max} connections is reached, and {Refused} more were refused since the last warning. To "
        + "allow more, raise the open-file limit (ulimit -n, LimitNOFILE) or the memory limit.")]
    public static partial void ConnectionsRefused(ILogger logger, string port, int max, long refused);

    [LoggerMessage(9, LogLevel.Warning,
        "Slow: {Operation} took {Total} ms: queue {Queue}, log {Log}, quorum {Quorum}, apply {Apply}, answer {Answer} "
        + "and lock wait {LockWait} (batch size {Count}, {Withheld} earlier slow batches were not logged).")]
    public static partial void SlowWrite(ILogger logger, string operation, long total, long queue, long log,
        long quorum, long apply, long answer, long lockWait, int count, long withheld);

    [LoggerMessage(10, LogLevel.Warning,
        "Slow: {Operation} took {Total} ms (batch size {Count}, error: {Error}, {Withheld} earlier slow batches were "
        + "not logged).")]
    public static partial void SlowCall(ILogger logger, string operation, long total, int count, NodeErrorCode? error,
        long withheld);

    [LoggerMessage(17, LogLevel.Information,
        "Stall: {Worker} was busy or blocked for {Total} ms: {Causes} ({Withheld} earlier stalls were not logged).")]
    public static partial void Stalled(ILogger logger, string worker, long total, string causes, long withheld);

    [LoggerMessage(14, LogLevel.Warning, "Cannot export metrics to {Receiver}: {Reason}")]
    public static partial void MetricsNotSent(ILogger logger, Uri receiver, string reason);

    [LoggerMessage(11, LogLevel.Information, "The configuration file was reloaded. {Setting} is now {Value}.")]
    public static partial void SettingChanged(ILogger logger, string setting, string value);

    [LoggerMessage(12, LogLevel.Warning,
        "The configuration file was reloaded. The change to {Setting} takes effect after a restart.")]
    public static partial void SettingWaits(ILogger logger, string setting);

    [LoggerMessage(13, LogLevel.Warning,
        "The changed configuration file was rejected, and the previous settings remain in effect: {Reason}")]
    public static partial void SettingsRefused(ILogger logger, string reason);

    [LoggerMessage(172, LogLevel.Information, "The memory limit is {Limit} MiB, of which records may take {Records}.")]
    public static partial void MemoryLimit(ILogger logger, long limit, long records);

    [LoggerMessage(180, LogLevel.Information, "New files are encrypted under the master key {KeyId}.")]
    public static partial void Encrypting(ILogger logger, string keyId);

    [LoggerMessage(181, LogLevel.Warning,
        "The encryption setting has changed, and {Bytes} bytes still have the earlier one. Run kvctl encryption "
        + "rewrite.")]
    public static partial void FilesOutdated(ILogger logger, long bytes);

    [LoggerMessage(182, LogLevel.Information, "All files now have the current encryption setting.")]
    public static partial void FilesRewritten(ILogger logger);

    [LoggerMessage(183, LogLevel.Error, "The files could not be rewritten with the current encryption setting.")]
    public static partial void FilesNotRewritten(ILogger logger, Exception failure);

    [LoggerMessage(31, LogLevel.Warning,
        "Cannot use {Path}, so recent events and log lines may not survive a restart: {Reason}")]
    public static partial void JournalFailed(ILogger logger, string path, string reason);

    [LoggerMessage(30, LogLevel.Error, "An audit log record could not be written and is lost: {Reason}")]
    public static partial void AuditLineLost(ILogger logger, string reason);
}
