using System.Net;
using System.Net.Sockets;
using KvStore.Node;
using KvStore.Server.Configuration;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace KvStore.Server.Hosting;

/// <summary>
/// The ports of the web host, bound before anything else opens: one that cannot be had is told by the setting that
/// names it, and nothing has begun.
/// </summary>
internal sealed class BoundPorts : IDisposable
{
    private readonly List<Socket> _free = [];

    /// <returns>The port, which the system chose when the address has 0.</returns>
    /// <exception cref="NodeStartException">It cannot be had.</exception>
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

    /// <summary>Gives the socket of an address away, once.</summary>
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

    /// <summary>One line: setting, address, reason, and what to do where that is not plain.</summary>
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
