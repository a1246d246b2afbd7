using System.Collections.Concurrent;

namespace KvStore.Server.Accounts;

/// <summary>
/// Keeps a token valid on this node for as long as it is used. etcd does the same, and so some of its clients sign in
/// only once. Thread-safe.
/// </summary>
internal sealed class TokenRenewals
{
    /// <summary>A token stays valid this long after each use.</summary>
    public const long IdleSeconds = 1800;

    /// <summary>The extended expiry times of the tokens that were used near or after their original expiry.</summary>
    private readonly ConcurrentDictionary<UInt128, long> _expiries = [];
    private long _nextSweep;

    public int Count => _expiries.Count;

    /// <summary>Records the use of a token whose signature is valid. Returns false if it has expired.</summary>
    /// <param name="id">A part of the signature.</param>
    /// <param name="expiry">The token's own expiry, in Unix seconds.</param>
    /// <param name="now">The current time, in Unix seconds.</param>
    public bool TryRenew(UInt128 id, long expiry, long now)
    {
        if (expiry >= now + IdleSeconds) return true;
        if (Math.Max(expiry, _expiries.GetValueOrDefault(id)) <= now) return false;
        _expiries[id] = now + IdleSeconds;
        if (now < Volatile.Read(ref _nextSweep)) return true;
        Volatile.Write(ref _nextSweep, now + IdleSeconds);
        foreach (var each in _expiries)
            if (each.Value <= now) _expiries.TryRemove(each);
        return true;
    }
}
