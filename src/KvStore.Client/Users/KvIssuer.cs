namespace KvStore.Client.Users;

/// <summary>
/// An OpenID Connect provider whose tokens the cluster trusts. Nodes fetch its keys from <see cref="Url"/>, unless
/// <see cref="Keys"/> or <see cref="IsKubernetes"/> is set.
/// </summary>
public sealed class KvIssuer
{
    /// <summary>A name with the rules of a user name. The holder of a token is the user <c>NAME:SUBJECT</c>.</summary>
    public required string Name { get; init; }

    /// <summary>The claim <c>iss</c> of the tokens. It may be empty with <see cref="IsKubernetes"/>.</summary>
    public string Url { get; init; } = "";

    /// <summary>The value that the claim <c>aud</c> must contain. No other service should accept it.</summary>
    public required string Audience { get; init; }

    /// <summary>Further values that are accepted like <see cref="Audience"/>.</summary>
    public IReadOnlyList<string> OtherAudiences { get; init; } = [];

    /// <summary>
    /// Whether the claim <c>client_id</c> counts as the audience of a token that has no claim <c>aud</c>, such as an
    /// access token of Amazon Cognito.
    /// </summary>
    public bool AcceptsClientId { get; init; }

    /// <summary>
    /// The URL of the discovery document, or null for the standard path below <see cref="Url"/>. The document must
    /// name <see cref="Url"/> as its issuer.
    /// </summary>
    public string? DiscoveryUrl { get; init; }

    /// <summary>The claim that names the holder, who must be unable to choose it. The default is <c>sub</c>.</summary>
    public string NameClaim { get; init; } = "sub";

    /// <summary>The issuer's public keys as a JSON Web Key Set. If they are set, nodes never contact it.</summary>
    public string? Keys { get; init; }

    /// <summary>The CAs of the issuer's HTTPS server in PEM format, or null to use the nodes' trust stores.</summary>
    public string? Authorities { get; init; }

    /// <summary>Whether nodes fetch the URL and the keys from the Kubernetes API server of their pods.</summary>
    public bool IsKubernetes { get; init; }

    /// <summary>
    /// Whether the issuer was added in this cluster. A standby then keeps its settings
    /// and keys, and copies only the name claim and the rules of the primary's issuer with the same name.
    /// </summary>
    public bool IsLocal { get; internal init; }

    /// <summary>The rules of a listed issuer.</summary>
    public IReadOnlyList<KvIssuerRule> Rules { get; internal init; } = [];
}
