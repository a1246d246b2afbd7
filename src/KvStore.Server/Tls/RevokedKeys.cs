using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Tls;

/// <summary>
/// The revoked keys, as far as this node's user table knows them. Keys are revoked instead of certificates, because a
/// stolen key can have several certificates, and anybody can change the hash of an ECDSA-signed certificate without
/// invalidating it. Thread-safe.
/// </summary>
internal sealed class RevokedKeys : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);

    private volatile Func<UserTable?> _users = static () => null;
    private ITimer? _timer;
    private ulong _revision;

    /// <summary>Raised on any thread soon after the list has changed.</summary>
    public event Action? Changed;

    public static string HashOf(X509Certificate2 certificate) =>
        Convert.ToHexStringLower(SHA256.HashData(certificate.PublicKey.ExportSubjectPublicKeyInfo()));

    /// <param name="users">Returns the newest user table, or null while the node is not open.</param>
    public void Follow(Func<UserTable?> users)
    {
        _users = users;
        _timer = Ambient.Time.CreateTimer(_ =>
        {
            var revision = users()?.Revocations.Revision ?? 0;
            if (Interlocked.Exchange(ref _revision, revision) != revision) Changed?.Invoke();
        }, null, CheckInterval, CheckInterval);
    }

    public bool Contains(string keyHash) => _users()?.IsRevoked(keyHash) == true;

    /// <summary>Returns the reason to refuse a certificate, or null if its key is not revoked.</summary>
    public string? Refusal(X509Certificate2 certificate) =>
        Contains(HashOf(certificate)) ? $"its certificate ({certificate.Subject}) has been revoked" : null;

    public void Dispose() => _timer?.Dispose();
}
