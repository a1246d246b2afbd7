using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Shared.Tls;

/// <summary>Decides whether a certificate is accepted, and explains a refusal in a few words.</summary>
internal static class CertificateCheck
{
    private const X509ChainStatusFlags NoTrustedRoot =
        X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;
    private const string NotTimeValid = "it has expired or is not yet valid";

    /// <summary>Returns the reason to refuse the other side's certificate, or null if it is accepted.</summary>
    public static string? Refusal(X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (certificate is null || chain is null || errors.HasFlag(SslPolicyErrors.RemoteCertificateNotAvailable))
            return "it presented no certificate";
        var refusal = errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors)
            ? RefusalOfInvalid(chain) : RefusalOfValid(chain);
        if (refusal is not null) return $"its certificate ({certificate.Subject}) is not accepted: {refusal}";
        return errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)
            ? $"its certificate ({certificate.Subject}) is not valid for this address" : null;
    }

    /// <summary>
    /// Checks a valid chain against the CA file that it was built with. Returns the reason to refuse it, or null if it
    /// is trusted.
    /// </summary>
    public static string? RefusalOfValid(X509Chain chain) =>
        new TrustedAuthorities(chain.ChainPolicy.CustomTrustStore).Refusal(ChainLink.Of(chain));

    /// <summary>Returns the reason to refuse a chain that the platform has rejected, or null to accept it.</summary>
    /// <remarks>
    /// The platform trusts only self-signed roots, but the CA file may list only an intermediate CA. A chain is
    /// therefore accepted if it passes through such an intermediate and its only fault is the missing root. The
    /// platform has then verified all signatures, but perhaps not the validity period of the last certificate.
    /// </remarks>
    public static string? RefusalOfInvalid(X509Chain chain)
    {
        var (policy, links) = (chain.ChainPolicy, ChainLink.Of(chain));
        var trusted = new TrustedAuthorities(policy.CustomTrustStore);
        var all = chain.ChainStatus.Aggregate(X509ChainStatusFlags.NoError, (sum, status) => sum | status.Status);
        if (all == X509ChainStatusFlags.NoError || (all & ~NoTrustedRoot) != 0 || !links.Any(trusted.ListsIntermediate))
            return Describe(chain, all);
        var now = (policy.VerificationTimeIgnored ? Ambient.UtcNow : policy.VerificationTime).ToUniversalTime();
        var last = chain.ChainElements[^1].Certificate;
        return now < last.NotBefore.ToUniversalTime() || now > last.NotAfter.ToUniversalTime()
            ? NotTimeValid : trusted.Refusal(links);
    }

    private static string Describe(X509Chain chain, X509ChainStatusFlags all)
    {
        if (all.HasFlag(X509ChainStatusFlags.NotTimeValid)) return NotTimeValid;
        if (all.HasFlag(X509ChainStatusFlags.NotValidForUsage)) return "its extended key usage does not allow this use";
        if (all.HasFlag(X509ChainStatusFlags.PartialChain))
            return "it was issued by an unknown certificate authority, or an intermediate certificate is missing";
        // An invalid signature also means an unknown CA, because the issuer may have the name of a trusted CA but a
        // different key.
        if ((all & (X509ChainStatusFlags.UntrustedRoot | X509ChainStatusFlags.NotSignatureValid)) != 0)
            return "it was issued by an unknown certificate authority";
        return string.Join(", ", chain.ChainStatus.Select(status => status.StatusInformation.Trim()));
    }
}
