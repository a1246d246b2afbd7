using System.Net;
using System.Net.Sockets;

namespace KvStore.Protocol.Resolving;

/// <summary>The outcome of one lookup of a host name.</summary>
/// <param name="Addresses">Empty unless the lookup has succeeded.</param>
/// <param name="Error">Why there are no addresses.</param>
internal sealed record LookupResult(IPAddress[] Addresses, SocketError Error = SocketError.Success);
