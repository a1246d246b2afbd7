using System.Net;
using System.Net.Sockets;

namespace KvStore.Jepsen.Network;

/// <summary>Finds the process at the other end of a loopback connection, using Linux's <c>/proc</c>.</summary>
internal static class SocketOwners
{
    private const int LocalColumn = 1, RemoteColumn = 2, InodeColumn = 9;

    /// <returns>The index of the process in the list, or -1 if it is not listed or has exited.</returns>
    public static int Find(Socket accepted, IReadOnlyList<int?> processes)
    {
        var (from, to) = (PortOf(accepted.RemoteEndPoint), PortOf(accepted.LocalEndPoint));
        var row = File.ReadLines("/proc/net/tcp").Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .FirstOrDefault(columns => columns[LocalColumn].EndsWith(from, StringComparison.Ordinal)
                && columns[RemoteColumn].EndsWith(to, StringComparison.Ordinal));
        for (var n = 0; row is not null && n < processes.Count; n++)
            if (processes[n] is { } process && Has(process, $"socket:[{row[InodeColumn]}]")) return n;
        return -1;
    }

    private static string PortOf(EndPoint? end) => $":{((IPEndPoint)end!).Port:X4}";

    private static bool Has(int process, string socket)
    {
        try
        {
            return new DirectoryInfo($"/proc/{process}/fd").EnumerateFiles().Any(file => file.LinkTarget == socket);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The process has exited.
            return false;
        }
    }
}
