using System.Security.Authentication;

namespace KvStore.Protocol.Tls;

/// <summary>A client does not accept a node's certificate; the message says why.</summary>
internal sealed class UntrustedNodeException(string message) : AuthenticationException(message);
