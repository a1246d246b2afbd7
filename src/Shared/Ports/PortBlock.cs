using System.Net;
using System.Net.Sockets;

namespace KvStore.Shared.Ports;

/// <summary>
/// A block of consecutive loopback ports that is reserved for one run. The first port stays bound as a lock, so
/// concurrent runs choose different blocks. The blocks are below the ephemeral port range, so an outgoing connection
/// cannot take the port of a node that is down.
/// </summary>
internal sealed class PortBlock : IDisposable
{
    private const int First = 20_000;
    private const int Blocks = 180;
    private const int Size = 64;
    private readonly Socket _claim;
    private readonly int _base;

    private PortBlock(Socket claim, int first)
    {
        _claim = claim;
        _base = first;
    }

    private enum SocketUse
    {
        Lock,
        Probe,
    }

    /// <summary>The usable port with the given zero-based index.</summary>
    public int this[int n] =>
        n is >= 0 and < Size - 1 ? _base + 1 + n : throw new ArgumentOutOfRangeException(nameof(n));

    /// <exception cref="InvalidOperationException">Every block is in use.</exception>
    public static PortBlock Claim(int count)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(count, Size);
        for (var i = 0; i < Blocks; i++)
        {
            var first = First + ((Environment.ProcessId + i) % Blocks * Size);
            if (HasPortsOfStoredClusters(first) || TryBind(first, SocketUse.Lock) is not { } claim) continue;
            var block = new PortBlock(claim, first);
            if (Enumerable.Range(0, count).All(n => IsFree(block[n]))) return block;
            block.Dispose();
        }

        throw new InvalidOperationException($"No block of {count} free ports was found from port {First} on.");
    }

    public void Dispose() => _claim.Dispose();

    /// <summary>The clusters in tests/releases have fixed ports, which they do not claim.</summary>
    private static bool HasPortsOfStoredClusters(int first) =>
        first is (>= 23_008 and <= 23_200) or (>= 26_016 and <= 26_208) or (>= 26_464 and <= 26_656);

    /// <summary>
    /// The probe must not listen. A process that another thread starts meanwhile has a copy of the socket until it
    /// runs its program, and a listening copy would keep the caller from binding the port.
    /// </summary>
    private static bool IsFree(int port)
    {
        using var socket = TryBind(port, SocketUse.Probe);
        return socket is not null;
    }

    private static Socket? TryBind(int port, SocketUse use)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            if (use == SocketUse.Lock) socket.Listen();
            return socket;
        }
        catch (SocketException)
        {
            socket.Dispose();
            return null;
        }
    }
}
