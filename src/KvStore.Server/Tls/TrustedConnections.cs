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
    /// <summary>The certificate chain of each connection, from the leaf to the root.</summary>
    private readonly ConcurrentDictionary<Connection, ChainLink[]> _open = [];

    public TrustedConnections(CredentialSource source)
    {
        _source = source;
        source.Changed += EndWithdrawn;
    }

    /// <param name="end">Ends the connection; called on any thread, and perhaps when it has just ended.</param>
    public Connection Open(Action end) => new(this, end);

    private void EndWithdrawn()
    {
        foreach (var (connection, chain) in _open)
            if (!_source.Current.Trusts(chain)) connection.End();
    }

    /// <summary>One of them, from before its handshake until it is disposed.</summary>
    internal sealed class Connection(TrustedConnections all, Action end) : IDisposable
    {
        /// <summary>The same check, which also notes the authority of a certificate that passes.</summary>
        public RemoteCertificateValidationCallback? Noting(RemoteCertificateValidationCallback? accepts) =>
            accepts is null ? null : (sender, certificate, chain, errors) =>
                accepts(sender, certificate, chain, errors)
                && (certificate is null || Note(ChainLink.Of(chain!)));

        public void End() => end();

        public void Dispose() => all._open.TryRemove(this, out _);

        /// <summary>In this order a withdrawal during the handshake is seen here, or sees the connection.</summary>
        private bool Note(ChainLink[] chain)
        {
            all._open[this] = chain;
            return all._source.Current.Trusts(chain);
        }
    }
}
