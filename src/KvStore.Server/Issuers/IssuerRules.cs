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
        if (issuer.Audience.Length == 0) throw Invalid("audience: must not be empty");
        var source = (KeySource)issuer.KeySource;
        if (source == KeySource.Fixed && issuer.Url.Length == 0) throw Invalid("url: must not be empty");
        if (source == KeySource.Discovery && !(Uri.TryCreate(issuer.Url, UriKind.Absolute, out var url)
            && KeyDiscovery.IsSecure(url) && url is { Query: "", Fragment: "", UserInfo: "" }))
            throw Invalid("url: expected an https:// URL without a query; http:// is accepted only on loopback");
        if (issuer.Authorities.Length > 0 && !HasCertificates(issuer.Authorities))
            throw Invalid("authorities: expected certificates in PEM format, without a private key");
    }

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
