using System.Net;
using System.Net.Sockets;

namespace KvStore.Bench.Suite.Overload;

internal static class LoadSocket
{
    /// <summary>The load has another address than the modest client, as if it came from another machine.</summary>
    private static readonly IPEndPoint Source = IPEndPoint.Parse("127.0.0.2");

    public static Socket Create()
    {
        var socket = new Socket(Source.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        socket.Bind(Source);
        return socket;
    }
}
