using System.Net;
using System.Net.Sockets;
using KvStore.Cli.Platform;

namespace KvStore.Cli.Local;

/// <summary>Waits until the ports of a node are free.</summary>
internal static class NodePorts
{
    /// <summary>
    /// How long to wait for an exiting process. It keeps its ports until its memory is freed, which can be slow for a
    /// large process.
    /// </summary>
    private static readonly TimeSpan EndingMax = TimeSpan.FromSeconds(10);
    /// <summary>
    /// How long to wait for a port whose owner is not exiting yet, because that process may be about to be killed.
    /// </summary>
    private static readonly TimeSpan SignalMax = TimeSpan.FromSeconds(1);

    /// <exception cref="CommandException">Another process keeps one of the ports in use.</exception>
    public static async Task WaitUntilFreeAsync(LocalNode node, CancellationToken cancellationToken)
    {
        var began = Ambient.Time.GetTimestamp();
        foreach (var endpoint in ((string[])[node.ClientAddress, node.PeerAddress, node.HttpAddress]).Select(
            IPEndPoint.Parse))
        {
            while (!IsFree(endpoint))
            {
                var owner = PortOwner.Find(endpoint.Port);
                if (Ambient.Time.GetElapsedTime(began) > (owner is { Name: "" } ? EndingMax : SignalMax))
                {
                    var who = owner is null ? "another process" : $"{owner.Name} (process {owner.ProcessId})";
                    throw new CommandException(ExitCode.Error,
                        $"port {endpoint.Port}, which node {node.NodeId} needs, is in use by {who}; stop that process, "
                        + "or choose other ports with --base-port");
                }
                await Ambient.Delay(TimeSpan.FromMilliseconds(20), cancellationToken);
            }
        }
    }

    private static bool IsFree(IPEndPoint endpoint)
    {
        using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(endpoint);
            socket.Listen();
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
