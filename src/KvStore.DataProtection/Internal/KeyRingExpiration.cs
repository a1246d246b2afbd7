using Microsoft.AspNetCore.DataProtection.KeyManagement;

namespace KvStore.DataProtection.Internal;

/// <summary>
/// Wraps the key manager so that ASP.NET Core reloads its cached key ring soon after a failed read. During an outage
/// the repository returns its last known keys, and ASP.NET Core would cache those for a day. This class prevents that
/// by cancelling the cache's expiration token after a short delay. Thread-safe.
/// </summary>
internal sealed class KeyRingExpiration : IKeyManager, IDisposable
{
    /// <summary>
    /// The delay before a failed reload is retried. ASP.NET Core uses the same delay when a reload throws.
    /// </summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMinutes(2);

    private readonly IKeyManager _keys;
    private readonly ITimer _retry;
    private readonly Lock _gate = new();
    /// <summary>Guarded by _gate. It is null before the first load and after disposal.</summary>
    private CancellationTokenSource? _expiration;

    public KeyRingExpiration(IKeyManager keys, TimeProvider time)
    {
        _keys = keys;
        _retry = time.CreateTimer(_ => Expire(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public void ScheduleReload() => _retry.Change(RetryDelay, Timeout.InfiniteTimeSpan);

    public CancellationToken GetCacheExpirationToken()
    {
        lock (_gate)
        {
            if (_expiration is not { IsCancellationRequested: false })
            {
                _expiration?.Dispose();
                _expiration = CancellationTokenSource.CreateLinkedTokenSource(_keys.GetCacheExpirationToken());
            }
            return _expiration.Token;
        }
    }

    public IKey CreateNewKey(DateTimeOffset activationDate, DateTimeOffset expirationDate) =>
        _keys.CreateNewKey(activationDate, expirationDate);

    public IReadOnlyCollection<IKey> GetAllKeys() => _keys.GetAllKeys();

    public void RevokeKey(Guid keyId, string? reason = null) => _keys.RevokeKey(keyId, reason);

    public void RevokeAllKeys(DateTimeOffset revocationDate, string? reason = null) =>
        _keys.RevokeAllKeys(revocationDate, reason);

    public void Dispose()
    {
        _retry.Dispose();
        lock (_gate)
        {
            _expiration?.Dispose();
            _expiration = null;
        }
    }

    private void Expire()
    {
        lock (_gate) _expiration?.Cancel();
    }
}
