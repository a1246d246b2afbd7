using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Server.Access;

namespace KvStore.Server.Issuers;

/// <summary>
/// Identifies the holder of an identity provider's token. Accepted tokens are cached, because every call carries its
/// token and a signature takes much longer to verify than a call takes to serve. Thread-safe.
/// </summary>
internal sealed class TokenAuthenticator(AccessGate gate, KeyRefresher keys, IdentityRecorder identities,
    TimeProvider clock)
{
    /// <summary>The cache is cleared at this total length of its tokens, at which it takes about 30 MiB.</summary>
    private const int CachedLengthMax = 4 << 20;
    /// <summary>How long a call with an unknown key id waits for the issuer.</summary>
    private static readonly TimeSpan KeyWaitMax = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<string, VerifiedToken> _accepted = [];
    private int _cachedLength;

    public async ValueTask<Caller> IdentifyAsync(string text, string address, CancellationToken cancellationToken)
    {
        if (!_accepted.TryGetValue(text, out var token) || !token.IsAcceptedBy(gate.LastUsers))
        {
            (token, var refusal, _) = await VerifyAsync(text, cancellationToken).ConfigureAwait(false);
            if (token is null) return new Caller(CallerKind.BadToken, "", address) { TokenRefusal = refusal };
            // A rule may have been added a moment ago through another node.
            if (!token.IsAcceptedBy(gate.LastUsers)) await gate.RefreshAsync(cancellationToken).ConfigureAwait(false);
            if (!token.IsAcceptedBy(gate.LastUsers)) return Caller.Of(token, address);
            Remember(token);
        }
        if (gate.LastUsers.FindIssuer(token.Issuer) is { } issuer)
        {
            // Another fetch updates the user table, or finds that the issuer has published the key again.
            var check = keys.IsWithdrawn(issuer, token.Key)
                ? keys.RefreshAsync(issuer, KeyRefresher.UnknownKeyInterval) : keys.KeepCurrentAsync(issuer);
            await check.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (keys.IsWithdrawn(issuer, token.Key))
                return new Caller(CallerKind.BadToken, token.Name, address) { TokenRefusal = TokenErrors.UnknownKey };
        }
        return await identities.RecordAsync(token.Name).ConfigureAwait(false) is { } failure
            ? new Caller(CallerKind.BadToken, token.Name, address) { TokenRefusal = failure }
            : Caller.Of(token, address);
    }

    /// <summary>Verifies the token, and tries again with newer issuers and keys if they could cure a refusal.</summary>
    private async Task<Verification> VerifyAsync(string text, CancellationToken cancellationToken)
    {
        var result = await AttemptAsync().ConfigureAwait(false);
        if (result.Refusal?.Reason is not (NodeErrorReason.TokenIssuer or NodeErrorReason.TokenAudience
            or NodeErrorReason.TokenKeyUnknown or NodeErrorReason.TokenSignature))
            return result;
        // A wrong signature can also mean a new key, if the issuer uses no key ids or reuses them.
        if (result.Refusal.Reason is NodeErrorReason.TokenKeyUnknown or NodeErrorReason.TokenSignature)
            await keys.RefreshAsync(result.Issuer!, KeyRefresher.UnknownKeyInterval)
                .WaitAsync(KeyWaitMax, Ambient.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await gate.RefreshAsync(cancellationToken).ConfigureAwait(false);
        return await AttemptAsync().ConfigureAwait(false);

        Task<Verification> AttemptAsync() => TokenVerifier.VerifyAsync(text, gate.LastUsers, clock.GetUtcNow());
    }

    private void Remember(VerifiedToken token)
    {
        if (Interlocked.Add(ref _cachedLength, token.Text.Length) > CachedLengthMax)
        {
            Volatile.Write(ref _cachedLength, token.Text.Length);
            _accepted.Clear();
        }
        _accepted[token.Text] = token;
    }
}
