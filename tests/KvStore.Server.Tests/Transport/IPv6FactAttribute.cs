using System.Net;
using System.Net.Sockets;

namespace KvStore.Server.Tests.Transport;

/// <summary>A test that is skipped on a machine whose loopback interface has no IPv6 address.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class IPv6FactAttribute : FactAttribute
{
    public IPv6FactAttribute()
    {
        try
        {
            using var socket = new Socket(AddressFamily.InterNetworkV6, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(IPAddress.IPv6Loopback, 0));
        }
        catch (SocketException e)
        {
            Skip = $"The loopback interface has no IPv6 address: {e.Message}";
        }
    }
}
