using KvStore.Node;
using KvStore.Server.Access;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Issuers;

/// <summary>
/// An identity provider's token whose signature is valid. Its permissions are derived from each revision of the user
/// table, so a changed rule, issuer or key also applies to running calls. Thread-safe.
/// </summary>
/// <param name="issuer">The issuer as it was when the token was verified.</param>
/// <param name="key">The key that signed the token.</param>
internal sealed class VerifiedToken(IssuerRecord issuer, SigningKeyRecord key, string subject, TokenClaims claims)
{
    // Copy these fields, so that a cached token does not keep an old record with all its keys and rules in memory.
    private readonly (string Url, string NameClaim) _naming = (issuer.Url, issuer.NameClaim);
    private volatile Standing? _last;

    /// <summary>The token itself, which a forwarded call carries. It is a secret.</summary>
    public required string Text { get; init; }

    public required DateTimeOffset ExpiresAt { get; init; }

    public string Issuer { get; } = issuer.Name;

    public SigningKeyRecord Key => key;

    /// <summary>The holder's user name.</summary>
    public string Name { get; } = ExternalIdentities.NameOf(issuer.Name, subject);

    /// <summary>Returns the holder's permissions, or null if <see cref="RefusalIn"/> has a reason.</summary>
    public UserPermissions? RightsIn(UserTable users) => StandingIn(users).Rights;

    /// <summary>Returns why the table gives the token no permissions, or null. The expiry is not checked.</summary>
    public NodeError? RefusalIn(UserTable users) => StandingIn(users).Refusal;

    /// <summary>Whether the table accepts the token, even if it has no id for the holder yet.</summary>
    public bool IsAcceptedBy(UserTable users) => StandingIn(users).IsAccepted;

    private Standing StandingIn(UserTable users) =>
        _last is { } last && last.Version == users.Version ? last : _last = Derive(users);

    private Standing Derive(UserTable users)
    {
        if (users.FindIssuer(Issuer) is not { } current || (current.Url, current.NameClaim) != _naming)
            return Refused(TokenErrors.UntrustedIssuer(_naming.Url));
        if (!current.Keys.Contains(key)) return Refused(TokenErrors.UnknownKey);
        if (claims.AudienceRefusal(current) is { } wrongAudience) return Refused(wrongAudience);
        var user = new UserRecord
        {
            Name = Name,
            Roles =
            {
                current.Rules.Where(claims.Satisfy).Select(rule => rule.Role).Distinct().Order(StringComparer.Ordinal),
            },
        };
        if (user.Roles.Count == 0) return Refused(TokenErrors.NoRule(Name));
        // This error makes the client repeat its call, which records the identity.
        if (users.FindIdentity(Name) is not { } identity)
            return new(users.Version, IsAccepted: true, null, Authorizer.InvalidToken);
        user.Id = identity.Id;
        return new(users.Version, IsAccepted: true, users.RightsOf(user), null);

        Standing Refused(NodeError refusal) => new(users.Version, IsAccepted: false, null, refusal);
    }

    private sealed record Standing(ulong Version, bool IsAccepted, UserPermissions? Rights, NodeError? Refusal);
}
