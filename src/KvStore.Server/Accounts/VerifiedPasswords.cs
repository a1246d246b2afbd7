using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;

namespace KvStore.Server.Accounts;

/// <summary>
/// Remembers for a minute that a password matches a stored hash, so that clients which start together cost one hash
/// computation. Mismatches are not remembered. A changed password has a new salt, and so matches no entry. Each entry
/// takes a computation, which limits their number. Thread-safe.
/// </summary>
internal sealed class VerifiedPasswords
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly ConcurrentDictionary<string, bool> _digests = new(StringComparer.Ordinal);

    /// <param name="stored">The stored hash, with its salt and parameters.</param>
    /// <param name="verify">Computes whether the password matches.</param>
    public async Task<bool> MatchesAsync(string password, byte[] stored, Func<Task<bool>> verify)
    {
        var digest = Convert.ToBase64String(
            HMACSHA256.HashData(HMACSHA256.HashData(_key, stored), Encoding.UTF8.GetBytes(password)));
        if (_digests.ContainsKey(digest)) return true;
        if (!await verify().ConfigureAwait(false)) return false;
        if (_digests.TryAdd(digest, true)) _ = ExpireAsync(digest);
        return true;
    }

    private async Task ExpireAsync(string digest)
    {
        await Ambient.Delay(Lifetime).ConfigureAwait(false);
        _digests.TryRemove(digest, out _);
    }
}
