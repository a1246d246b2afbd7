using System.Collections.Concurrent;
using System.Net.Security;
using KvStore.Protocol.Tls;

namespace KvStore.Server.Tls;

/// <summary>
/// Closes the connections whose remote certificate was issued by a CA that is no longer trusted. The certificate is
/// validated only in the handshake, and a connection can last for months. Thread-safe.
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

    /// <param name="end">Closes the connection. It may be called on any thread, even just after the connection has
    /// closed.</param>
    public Connection Open(Action end) => new(this, end);

    private void EndWithdrawn()
    {
        foreach (var (connection, chain) in _open)
            if (!_source.Current.Trusts(chain)) connection.End();
    }

    /// <summary>A tracked connection, from before its handshake until it is disposed.</summary>
    internal sealed class Connection(TrustedConnections all, Action end) : IDisposable
    {
        /// <summary>Wraps a validation callback so that it also records the chain of an accepted certificate.</summary>
        public RemoteCertificateValidationCallback? Noting(RemoteCertificateValidationCallback? accepts) =>
            accepts is null ? null : (sender, certificate, chain, errors) =>
                accepts(sender, certificate, chain, errors)
                && (certificate is null || Note(ChainLink.Of(chain!)));

        public void End() => end();

        public void Dispose() => all._open.TryRemove(this, out _);

        /// <summary>
        /// Registers the chain before checking it. If a CA is removed concurrently, either this check fails or
        /// <see cref="EndWithdrawn"/> finds the connection.
        /// </summary>
        private bool Note(ChainLink[] chain)
        {
            all._open[this] = chain;
            return all._source.Current.Trusts(chain);
        }
    }
}
