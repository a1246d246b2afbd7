using Microsoft.Extensions.Logging;

namespace KvStore.Server.Peers;

internal static partial class PeerLogMessages
{
    [LoggerMessage(1, LogLevel.Information, "Connected to node {Node} at {Address}.")]
    public static partial void LinkUp(ILogger logger, ulong node, string address);

    [LoggerMessage(8, LogLevel.Information, "Disconnected from node {Node}.")]
    public static partial void LinkDown(ILogger logger, ulong node);

    [LoggerMessage(2, LogLevel.Warning, "The connection to node {Node} was lost: {Reason}")]
    public static partial void LinkBroken(ILogger logger, ulong node, string reason);

    [LoggerMessage(9, LogLevel.Error, "A message to node {Node} was dropped: {Reason}")]
    public static partial void NotSent(ILogger logger, ulong node, string reason);

    [LoggerMessage(3, LogLevel.Warning, "Node {Node} cannot be reached at {Address}: {Reason}")]
    public static partial void DialFailed(ILogger logger, ulong node, string address, string reason);

    [LoggerMessage(4, LogLevel.Error, "Refused a connection from {Remote}: {Reason}")]
    public static partial void Refused(ILogger logger, string remote, string reason);

    [LoggerMessage(5, LogLevel.Warning, "An incoming peer connection was closed: {Reason}")]
    public static partial void ReceiveEnded(ILogger logger, string reason);

    [LoggerMessage(7, LogLevel.Warning,
        "{Remote} sent an HTTP request to the peer port; clients must use port {Port}.")]
    public static partial void SpeaksHttp(ILogger logger, string remote, int port);

    [LoggerMessage(6, LogLevel.Warning, "Accepting a peer connection failed: {Reason}")]
    public static partial void AcceptFailed(ILogger logger, string reason);
}
