using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Users;

/// <summary>
/// Revokes the certificates of clients and nodes. If the cluster has users, it needs
/// <see cref="KvAdmin.Users"/>.
/// </summary>
public sealed class KvRevocations
{
    private readonly UserCalls _calls;

    internal KvRevocations(UserCalls calls) => _calls = calls;

    /// <summary>
    /// Makes all nodes refuse every certificate with this public key within 5 s, and close its connections.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">The revocation would lock out the caller or the last
    /// administrator, or cost a group its quorum.</exception>
    public Task AddAsync(X509Certificate2 certificate, CancellationToken cancellationToken = default)
    {
        var request = Request(certificate);
        return _calls.ChangeAsync("cert.revoke", (users, options) => users.RevokeCertificateAsync(request, options),
            cancellationToken);
    }

    /// <summary>Accepts the certificate's key again. It is not an error if the key is not revoked.</summary>
    public Task RemoveAsync(X509Certificate2 certificate, CancellationToken cancellationToken = default)
    {
        var request = Request(certificate);
        return _calls.ChangeAsync("cert.unrevoke", (users, options) => users.UnrevokeCertificateAsync(request, options),
            cancellationToken);
    }

    /// <summary>Lists the revoked keys, oldest first.</summary>
    public async Task<IReadOnlyList<KvRevokedKey>> ListAsync(CancellationToken cancellationToken = default) =>
    [
        .. (await _calls.ListAsync("cert.revocations", cancellationToken).ConfigureAwait(false)).RevokedKeys.Select(
            key => new KvRevokedKey
            {
                KeyHash = key.KeyHash, Name = key.Name, IsNode = key.IsNode, IsCopy = key.IsCopy,
            }),
    ];

    private static RevocationRequest Request(X509Certificate2 certificate)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        return new() { Certificate = ByteString.CopyFrom(certificate.RawData) };
    }
}
