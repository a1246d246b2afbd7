using Microsoft.AspNetCore.DataProtection.KeyManagement;

namespace KvStore.DataProtection.Internal;

/// <summary>
/// The key manager as ASP.NET Core's cache of the key ring sees it. That cache keeps a reloaded ring for a day unless
/// the expiration token is cancelled, even if the repository could only return its last known keys. Thread-safe.
/// </summary>
internal sealed class KeyRingExpiration : IKeyManager, IDisposable
{
    /// <summary>The delay that ASP.NET Core itself uses after a reload has thrown.</summary>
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
