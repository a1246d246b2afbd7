using System.Collections.Concurrent;
using System.Net.Security;
using KvStore.Protocol.Tls;

namespace KvStore.Server.Tls;

/// <summary>
/// Ends the connections whose other side was let in by an authority that is trusted no more: a handshake is made once,
/// and a connection lasts for months. Thread-safe.
/// </summary>
internal sealed class TrustedConnections
{
    private readonly CredentialSource _source;
    /// <summary>With the authority of each, in DER.</summary>
    private readonly ConcurrentDictionary<Connection, byte[]> _open = [];

    public TrustedConnections(CredentialSource source)
    {
        _source = source;
        source.Changed += EndWithdrawn;
    }

    /// <param name="end">Ends the connection; called on any thread, and perhaps when it has just ended.</param>
    public Connection Open(Action end) => new(this, end);

    private void EndWithdrawn()
    {
        foreach (var (connection, authority) in _open)
            if (!_source.Current.Keeps(authority)) connection.End();
    }

    /// <summary>One of them, from before its handshake until it is disposed.</summary>
    internal sealed class Connection(TrustedConnections all, Action end) : IDisposable
    {
        /// <summary>The same check, which also notes the authority of a certificate that passes.</summary>
        public RemoteCertificateValidationCallback? Noting(RemoteCertificateValidationCallback? accepts) =>
            accepts is null ? null : (sender, certificate, chain, errors) =>
                accepts(sender, certificate, chain, errors)
                && (certificate is null || Note(chain!.ChainElements[^1].Certificate.RawData));

        public void End() => end();

        public void Dispose() => all._open.TryRemove(this, out _);

        /// <summary>In this order a withdrawal during the handshake is seen here, or sees the connection.</summary>
        private bool Note(byte[] authority)
        {
            all._open[this] = authority;
            return all._source.Current.Keeps(authority);
        }
    }
}
