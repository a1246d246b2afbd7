using System.Net.Sockets;

namespace KvStore.Jepsen.Processes;

/// <summary>The processes of a cluster that accepted clients' connections at one moment.</summary>
internal sealed class ListeningProcesses
{
    private readonly List<(NodeProcess Node, int ProcessId)> _processes = [];

    /// <summary>Whether one of these processes still runs, so that a client could reach it all the time.</summary>
    public bool AnySurvives =>
        _processes.Exists(process => process.Node.IsRunning && process.Node.ProcessId == process.ProcessId);

    public static async Task<ListeningProcesses> FindAsync(IEnumerable<NodeProcess> nodes,
        CancellationToken cancellationToken)
    {
        var listening = new ListeningProcesses();
        foreach (var node in nodes.Where(node => node.IsRunning).ToList())
        {
            var processId = node.ProcessId;
            if (await AcceptsAsync(node.Ports, cancellationToken)) listening._processes.Add((node, processId));
        }

        return listening;
    }

    private static async Task<bool> AcceptsAsync(NodePorts ports, CancellationToken cancellationToken)
    {
        using var connection = new TcpClient();
        try
        {
            await connection.ConnectAsync(ports.Host, ports.Client, cancellationToken);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
