using KvStore.Node.Time;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Connections;

/// <summary>Divides the connections that the file descriptor limit allows among the ports of a node.</summary>
internal sealed class ConnectionLimits(int connectionsMax, ITimeSource time, ILogger logger)
{
    public SortedDictionary<string, ConnectionLimit> ByPurpose { get; } = new(StringComparer.Ordinal);

    /// <param name="byMemory">The connections that the node's memory limit allows.</param>
    public ConnectionLimit ForClientPort(string purpose, string setting, int byMemory) => ByPurpose[purpose] =
        new ConnectionLimit(setting, Math.Min(OpenFiles.ClientPortMax(connectionsMax), byMemory), time, logger);

    /// <summary>Creates the limit of the peer port or the HTTP port.</summary>
    public ConnectionLimit ForSmallPort(string purpose, string setting) =>
        ByPurpose[purpose] = new ConnectionLimit(setting, OpenFiles.SmallPortMax(connectionsMax), time, logger);
}
