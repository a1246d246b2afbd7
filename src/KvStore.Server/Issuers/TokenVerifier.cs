using System.Text.Json;
using KvStore.Node;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace KvStore.Server.Issuers;

/// <summary>
/// Verifies a JSON Web Token (JWT) with the keys in the user table. It never contacts an issuer, and ignores any key or
/// URL in the token's header.
/// </summary>
internal static class TokenVerifier
{
    public const int LengthMax = 16 << 10;
    private const int SubjectLengthMax = 255;
    /// <summary>How far an issuer's clock may be ahead of this node's clock.</summary>
    private static readonly TimeSpan ClockSkewMax = TimeSpan.FromMinutes(1);

    private static readonly JsonWebTokenHandler Handler = new();
    private static readonly CryptoProviderFactory Uncached = new() { CacheSignatureProviders = false };

    /// <summary>Whether the text has the three parts of a JWT. The cluster's own tokens have fewer.</summary>
    public static bool HasJwtForm(string text) => text.AsSpan().Count('.') >= 2;

    public static async Task<Verification> VerifyAsync(string text, UserTable users, DateTimeOffset now)
    {
        if (text.Length > LengthMax) return new(null, TokenErrors.TooLarge);
        if (Parse(text) is not { } jwt) return new(null, TokenErrors.Malformed("is not a valid signed JWT"));
        if (jwt.EncodedSignature.Length == 0 || jwt.Alg.Equals("none", StringComparison.OrdinalIgnoreCase))
            return new(null, TokenErrors.Unsigned);
        if (!SigningKeys.Algorithms.Contains(jwt.Alg))
            return new(null, TokenErrors.WrongAlgorithm(jwt.Alg, string.Join(", ", SigningKeys.Algorithms)));
        // RFC 7515 forbids ignoring a critical extension, and this verifier supports none.
        if (jwt.TryGetHeaderValue<object>("crit", out _))
            return new(null, TokenErrors.Malformed("requires an unsupported extension in its header 'crit'"));
        if (ReportsEvent(jwt))
            return new(null, TokenErrors.Malformed("reports a logout or another event; use an access or ID token"));
        if (users.State.Issuers.FirstOrDefault(each => each.Url == jwt.Issuer) is not { } issuer)
            return new(null, TokenErrors.UntrustedIssuer(jwt.Issuer));

        if (jwt.ValidTo == DateTime.MinValue) return Refused(TokenErrors.Malformed("lacks the claim 'exp'"));
        if (jwt.ValidTo <= now.UtcDateTime) return Refused(TokenErrors.Expired);
        if (jwt.ValidFrom > now.UtcDateTime + ClockSkewMax) return Refused(TokenErrors.NotValidYet);

        var refusal = TokenErrors.UnknownKey;
        foreach (var key in issuer.Keys.Where(key => jwt.Kid.Length == 0 || key.Kid.Length == 0 || key.Kid == jwt.Kid))
        {
            if (await RefusalAsync(jwt, issuer, key).ConfigureAwait(false) is not { } wrong) return SignedBy(key);
            refusal = wrong;
        }
        return Refused(refusal);

        Verification Refused(NodeError error) => new(null, error, issuer);

        // The claims are read only after the signature, because their paths can be 1,000 times the size of the token.
        Verification SignedBy(SigningKeyRecord key)
        {
            if (ClaimsOf(jwt) is not { } claims)
                return Refused(TokenErrors.Malformed("has claims that are not JSON, or has a claim twice"));
            if (claims.AudienceRefusal(issuer) is { } wrongAudience) return Refused(wrongAudience);
            if (claims.IsUnverified(issuer.NameClaim))
                return Refused(TokenErrors.Malformed($"has a claim '{issuer.NameClaim}' that is not verified"));
            if (claims[issuer.NameClaim].ToList() is not [{ Length: > 0 and <= SubjectLengthMax } subject]
                || subject.Any(char.IsControl))
                return Refused(TokenErrors.Malformed(
                    $"needs the claim '{issuer.NameClaim}' with one name of at most {SubjectLengthMax} characters"));
            var expiry = new DateTimeOffset(jwt.ValidTo.Ticks, TimeSpan.Zero);
            return new(new(issuer, key, subject, claims) { Text = text, ExpiresAt = expiry }, null, issuer);
        }
    }

    /// <summary>Issuers sign such tokens with the same keys and audience, but they authenticate nobody.</summary>
    private static bool ReportsEvent(JsonWebToken jwt) =>
        jwt.Typ.EndsWith("logout+jwt", StringComparison.OrdinalIgnoreCase)
        || jwt.Typ.EndsWith("secevent+jwt", StringComparison.OrdinalIgnoreCase)
        || (jwt.TryGetPayloadValue<object>("events", out var claim)
            && claim is JsonElement { ValueKind: JsonValueKind.Object } events
            && events.TryGetProperty("http://schemas.openid.net/event/backchannel-logout", out _));

    /// <summary>Returns null if the text is malformed or encrypted, or if a standard claim has a wrong type.</summary>
    private static JsonWebToken? Parse(string text)
    {
        try
        {
            var jwt = new JsonWebToken(text);
            if (jwt.IsEncrypted) return null;
            // The library converts these members on first use, so read them where a failure is caught.
            _ = (jwt.ValidFrom, jwt.ValidTo);
            // It returns an empty text for a member that is absent, but null for a member that is null.
            return jwt is { Alg: not null, Kid: not null, Typ: not null, Issuer: not null } ? jwt : null;
        }
        catch (Exception e) when (e is ArgumentException or FormatException or JsonException or OverflowException
            or InvalidOperationException)
        {
            return null;
        }
    }

    private static TokenClaims? ClaimsOf(JsonWebToken jwt)
    {
        try
        {
            // RFC 7519 allows only the last of two claims with one name to count, but rules would match both.
            using var payload = JsonDocument.Parse(Base64UrlEncoder.DecodeBytes(jwt.EncodedPayload),
                new JsonDocumentOptions { AllowDuplicateProperties = false });
            return new TokenClaims(payload.RootElement);
        }
        catch (Exception e) when (e is FormatException or JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    private static async Task<NodeError?> RefusalAsync(JsonWebToken jwt, IssuerRecord issuer, SigningKeyRecord key)
    {
        if (key.Alg.Length > 0 && key.Alg != jwt.Alg) return TokenErrors.WrongAlgorithm(jwt.Alg, key.Alg);
        var result = await Handler.ValidateTokenAsync(jwt, new TokenValidationParameters
        {
            IssuerSigningKey = SigningKeys.ToSecurityKey(key), ValidAlgorithms = SigningKeys.Algorithms,
            ValidIssuer = issuer.Url, CryptoProviderFactory = Uncached,
            // The library would use the system's clock instead of the node's, and cannot fall back on the client id.
            ValidateLifetime = false, ValidateAudience = false,
        }).ConfigureAwait(false);
        return result.IsValid ? null : TokenErrors.WrongSignature;
    }
}
