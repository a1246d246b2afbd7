using System.Collections.Concurrent;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Protocol.Tls;
using KvStore.Shared.Tls;

namespace KvStore.Server.Tls;

/// <summary>
/// Closes the connections whose remote certificate was revoked, or was issued by a CA that is no longer trusted. The
/// certificate is validated only in the handshake, and a connection can last for months. Thread-safe.
/// </summary>
internal sealed class TrustedConnections
{
    private readonly CredentialSource _source;
    private readonly RevokedKeys _revoked;
    /// <summary>The certificate chain of each connection, from the leaf to the root, and the leaf's key.</summary>
    private readonly ConcurrentDictionary<Connection, (ChainLink[] Chain, string KeyHash)> _open = [];

    public TrustedConnections(CredentialSource source, RevokedKeys revoked)
    {
        (_source, _revoked) = (source, revoked);
        revoked.Changed += EndWithdrawn;
        source.Changed += EndWithdrawn;
    }

    /// <param name="end">Closes the connection. It may be called on any thread, even just after the connection has
    /// closed.</param>
    public Connection Open(Action end) => new(this, end);

    private void EndWithdrawn()
    {
        foreach (var (connection, (chain, keyHash)) in _open)
            if (!Trusts(chain, keyHash)) connection.End();
    }

    private bool Trusts(ChainLink[] chain, string keyHash) =>
        _source.Current.Trusts(chain) && !_revoked.Contains(keyHash);

    /// <summary>A tracked connection, from before its handshake until it is disposed.</summary>
    internal sealed class Connection(TrustedConnections all, Action end) : IDisposable
    {
        /// <summary>Wraps a validation callback so that it also records the chain of an accepted certificate.</summary>
        public RemoteCertificateValidationCallback? Noting(RemoteCertificateValidationCallback? accepts) =>
            accepts is null ? null : (sender, certificate, chain, errors) =>
                accepts(sender, certificate, chain, errors)
                && (certificate is null || Note(ChainLink.Of(chain!), (X509Certificate2)certificate));

        public void End() => end();

        public void Dispose() => all._open.TryRemove(this, out _);

        /// <summary>
        /// Registers the chain before checking it. If the trust is withdrawn concurrently, either this check fails or
        /// <see cref="EndWithdrawn"/> finds the connection.
        /// </summary>
        private bool Note(ChainLink[] chain, X509Certificate2 leaf)
        {
            var keyHash = RevokedKeys.HashOf(leaf);
            all._open[this] = (chain, keyHash);
            return all.Trusts(chain, keyHash);
        }
    }
}
