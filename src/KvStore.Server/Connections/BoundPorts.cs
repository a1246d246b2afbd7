using System.Net;
using System.Net.Sockets;
using KvStore.Node;
using KvStore.Server.Configuration;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace KvStore.Server.Connections;

/// <summary>
/// Binds the web host's ports before anything else is opened. If a port is unavailable, the start fails without side
/// effects, and the error names the port's setting.
/// </summary>
internal sealed class BoundPorts : IDisposable
{
    private readonly List<Socket> _free = [];

    /// <returns>The bound port, which the operating system chooses if the endpoint has port 0.</returns>
    /// <exception cref="NodeStartException">The endpoint cannot be bound.</exception>
    public int Bind(string setting, IPEndPoint endPoint)
    {
        try
        {
            var socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endPoint);
            _free.Add(socket);
            return ((IPEndPoint)socket.LocalEndPoint!).Port;
        }
        catch (SocketException e)
        {
            throw Refusal(setting, endPoint, e);
        }
    }

    /// <summary>Transfers ownership of an endpoint's socket to the caller. Each socket can be taken once.</summary>
    public Socket Take(EndPoint endPoint)
    {
        var socket =
            _free.Find(
                each => each.LocalEndPoint is IPEndPoint local && endPoint is IPEndPoint wanted
                    && local.Address.Equals(wanted.Address) && (wanted.Port == 0 || local.Port == wanted.Port))
            ?? throw new InvalidOperationException($"{endPoint} is not bound");
        _free.Remove(socket);
        return socket;
    }

    /// <summary>
    /// Creates a one-line error with the setting, the address, the reason and, if it is not obvious, the remedy.
    /// </summary>
    public static NodeStartException Refusal(string setting, IPEndPoint endPoint, SocketException e)
    {
        var remedy = (e.SocketErrorCode, setting) switch
        {
            (SocketError.AddressNotAvailable, nameof(KvStoreServerOptions.ClientAddress)) =>
                $"; set ClientListenAddress to a local address to bind, such as 0.0.0.0:{endPoint.Port}",
            (SocketError.AddressNotAvailable, nameof(KvStoreServerOptions.PeerAddress)) =>
                $"; set PeerListenAddress to a local address to bind, such as 0.0.0.0:{endPoint.Port}",
            (SocketError.AddressNotAvailable, _) => "; expected an address of this machine",
            _ => "",
        };
        return new NodeStartException($"{setting} {endPoint}: {e.Message}{remedy}", e);
    }

    public void Dispose()
    {
        foreach (var socket in _free) socket.Dispose();
        _free.Clear();
    }
}
