using System.Security.Authentication;

namespace KvStore.Protocol.Tls;

/// <summary>The client has rejected a node's certificate. The message gives the reason.</summary>
internal sealed class UntrustedNodeException(string message) : AuthenticationException(message);
