using System.Globalization;
using System.Net;
using System.Net.Sockets;
using KvStore.Protocol;

namespace KvStore.Server.Peers;

/// <summary>
/// The addresses of one port of a node, which are tried in round-robin order. Not thread-safe.
/// </summary>
internal sealed class PeerAddresses(IReadOnlyList<string> list)
{
    private int _failures;

    public IReadOnlyList<string> List => list;

    public string Current => list[_failures % list.Count];

    public void Failed() => _failures++;

    /// <summary>
    /// Resolves the current address to all its endpoints, starting with a different one after each failure.
    /// </summary>
    /// <exception cref="SocketException">The host name cannot be resolved.</exception>
    public IPEndPoint[] Find(Func<string, IPAddress[]> resolve)
    {
        var address = Current;
        if (IPEndPoint.TryParse(address, out var known)) return [known];
        var colon = address.LastIndexOf(':');
        var (host, port) = (address[..colon], int.Parse(address.AsSpan(colon + 1), CultureInfo.InvariantCulture));
        if (host == "localhost") return [new IPEndPoint(IPAddress.Loopback, port)];
        var found = StaggeredDialer.EndPointsOf(resolve(host), port);
        var first = _failures / list.Count % found.Length;
        return [.. found[first..], .. found[..first]];
    }
}
