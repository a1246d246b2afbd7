using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Users;

/// <summary>
/// Manages the identity providers whose tokens the cluster trusts. It needs users. The required
/// permission, the errors and the propagation times are those of <see cref="KvUsers"/>.
/// </summary>
public sealed class KvIssuers
{
    private readonly UserCalls _calls;

    internal KvIssuers(UserCalls calls) => _calls = calls;

    /// <summary>Trusts an issuer, or changes the settings and the keys of one. An issuer keeps its rules.</summary>
    /// <exception cref="KvPreconditionFailedException">The keys cannot be fetched, or the issuer exists with another
    /// URL or name claim. Only a standby and a Kubernetes issuer accept another URL.</exception>
    public Task TrustAsync(KvIssuer issuer, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(issuer);
        var request = new Issuer
        {
            Name = issuer.Name, Url = issuer.Url, Audience = issuer.Audience, NameClaim = issuer.NameClaim,
            Authorities = issuer.Authorities ?? "", Kubernetes = issuer.IsKubernetes,
            OtherAudiences = { issuer.OtherAudiences }, AcceptsClientId = issuer.AcceptsClientId,
            DiscoveryUrl = issuer.DiscoveryUrl ?? "",
        };
        if (issuer.Keys is { } keys) request.Keys = keys;
        return _calls.ChangeAsync("issuer.trust", (users, options) => users.TrustIssuerAsync(request, options),
            cancellationToken);
    }

    /// <summary>Removes an issuer with its rules, and terminates the running calls of its tokens.</summary>
    public Task RemoveAsync(string name, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("issuer.remove",
            (users, options) => users.RemoveIssuerAsync(new NameRequest { Name = name }, options), cancellationToken);

    /// <summary>Adds a rule to an issuer. A token has the roles of all rules that it satisfies.</summary>
    public Task GrantAsync(string name, KvIssuerRule rule, CancellationToken cancellationToken = default)
    {
        var request = Request(name, rule);
        return _calls.ChangeAsync("issuer.grant", (users, options) => users.AddIssuerRuleAsync(request, options),
            cancellationToken);
    }

    /// <summary>Removes a rule, which must be exactly the one that was granted.</summary>
    /// <exception cref="KvPreconditionFailedException">The issuer does not have that rule.</exception>
    public Task RevokeAsync(string name, KvIssuerRule rule, CancellationToken cancellationToken = default)
    {
        var request = Request(name, rule);
        return _calls.ChangeAsync("issuer.revoke", (users, options) => users.RemoveIssuerRuleAsync(request, options),
            cancellationToken);
    }

    /// <summary>Lists all issuers with their rules, ordered by name.</summary>
    public async Task<IReadOnlyList<KvIssuer>> ListAsync(CancellationToken cancellationToken = default) =>
        [.. (await _calls.ListAsync("issuer.list", cancellationToken).ConfigureAwait(false)).Issuers.Select(IssuerOf)];

    private static IssuerRuleRequest Request(string name, KvIssuerRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        return new() { Issuer = name, Rule = new() { Role = rule.Role, Claims = { rule.Claims.ToDictionary() } } };
    }

    private static KvIssuer IssuerOf(Issuer issuer) => new()
    {
        Name = issuer.Name, Url = issuer.Url, Audience = issuer.Audience, NameClaim = issuer.NameClaim,
        Keys = issuer.HasKeys ? issuer.Keys : null, IsKubernetes = issuer.Kubernetes, IsLocal = issuer.IsLocal,
        Authorities = issuer.Authorities.Length > 0 ? issuer.Authorities : null,
        OtherAudiences = issuer.OtherAudiences, AcceptsClientId = issuer.AcceptsClientId,
        DiscoveryUrl = issuer.DiscoveryUrl.Length > 0 ? issuer.DiscoveryUrl : null,
        Rules = [.. issuer.Rules.Select(rule => new KvIssuerRule { Role = rule.Role, Claims = rule.Claims })],
    };
}
