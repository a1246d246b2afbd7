using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Node;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;
using static KvStore.Server.Accounts.UserRules;

namespace KvStore.Server.Issuers;

/// <summary>The conditions that an issuer must satisfy after every change.</summary>
internal static class IssuerRules
{
    /// <exception cref="NodeException">The issuer must not be stored.</exception>
    public static void Check(IssuerRecord issuer, UserTable table)
    {
        CheckSettings(issuer);
        if (table.State.Issuers.FirstOrDefault(each => each.Url == issuer.Url && each.Name != issuer.Name) is { } other)
            throw Exists($"the issuers {other.Name} and {issuer.Name} cannot both have the URL {issuer.Url}");
        foreach (var rule in issuer.Rules)
        {
            RoleOf(table, rule.Role);
            // Many providers give tokens for any audience to all their customers.
            if (rule.Conditions.Count == 0)
                throw Invalid("claims: a rule needs a claim; to admit every token of the issuer, use sub=*");
            if (rule.Conditions.Any(each => each.Claim.Length == 0 || each.Value.TrimEnd('*').Contains('*'))
                || rule.Conditions.DistinctBy(each => each.Claim).Count() < rule.Conditions.Count)
                throw Invalid("claims: each claim needs a name of its own, and its value can have * only at the end");
        }
    }

    /// <summary>Checks what must be valid before the keys are fetched.</summary>
    /// <exception cref="NodeException">A setting is invalid.</exception>
    public static void CheckSettings(IssuerRecord issuer)
    {
        CheckName(issuer.Name, "token issuer");
        if (AudiencesOf(issuer).Contains("")) throw Invalid("audience: must not be empty");
        var source = (KeySource)issuer.KeySource;
        if (issuer.DiscoveryUrl.Length > 0)
        {
            if (source != KeySource.Discovery)
                throw Invalid("discovery_url: cannot be combined with keys or kubernetes");
            if (SecureUrlOf(issuer.DiscoveryUrl) is null)
                throw Invalid("discovery_url: expected an https:// URL; http:// is accepted only on loopback");
        }
        else if (source == KeySource.Discovery && SecureUrlOf(issuer.Url) is not { Query: "" })
            throw Invalid("url: expected an https:// URL without a query; http:// is accepted only on loopback");
        if (source != KeySource.Kubernetes && issuer.Url.Length == 0) throw Invalid("url: must not be empty");
        if (issuer.Authorities.Length > 0 && !HasCertificates(issuer.Authorities))
            throw Invalid("authorities: expected certificates in PEM format, without a private key");
    }

    public static IEnumerable<string> AudiencesOf(IssuerRecord issuer) =>
        issuer.OtherAudiences.Prepend(issuer.Audience);

    private static Uri? SecureUrlOf(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && KeyDiscovery.IsSecure(url)
        && url is { Fragment: "", UserInfo: "" } ? url : null;

    private static bool HasCertificates(string pem)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(pem);
            return certificates.Count > 0 && !pem.Contains("PRIVATE KEY", StringComparison.Ordinal);
        }
        catch (CryptographicException)
        {
            return false;
        }
    }
}
