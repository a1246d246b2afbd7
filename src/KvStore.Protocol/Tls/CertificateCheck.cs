using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Tls;

/// <summary>Says in a few words why a certificate is not accepted.</summary>
internal static class CertificateCheck
{
    /// <summary>Null when TLS found nothing wrong with the other side's certificate.</summary>
    public static string? Refusal(X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors == SslPolicyErrors.None)
            return RefusalByAuthorities(chain!) is { } refusal
                ? $"its certificate ({certificate!.Subject}) is not accepted: {refusal}" : null;
        if (certificate is null || errors.HasFlag(SslPolicyErrors.RemoteCertificateNotAvailable))
            return "it presented no certificate";
        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors) && chain is not null)
            return $"its certificate ({certificate.Subject}) is not accepted: {Describe(chain)}";
        return $"its certificate ({certificate.Subject}) is not valid for this address";
    }

    /// <summary>Why a valid chain is not covered by the CA file that it was built with, or null if it is.</summary>
    public static string? RefusalByAuthorities(X509Chain chain) =>
        new TrustedAuthorities(chain.ChainPolicy.CustomTrustStore).Refusal(ChainLink.Of(chain));

    public static string Describe(X509Chain chain)
    {
        var all = chain.ChainStatus.Aggregate(X509ChainStatusFlags.NoError, (sum, status) => sum | status.Status);
        if (all.HasFlag(X509ChainStatusFlags.NotTimeValid)) return "it has expired or is not yet valid";
        if (all.HasFlag(X509ChainStatusFlags.NotValidForUsage)) return "its extended key usage does not allow this use";
        if (all.HasFlag(X509ChainStatusFlags.PartialChain))
            return "it was issued by an unknown certificate authority, or an intermediate certificate is missing";
        // One whose name is known, but not its key.
        if ((all & (X509ChainStatusFlags.UntrustedRoot | X509ChainStatusFlags.NotSignatureValid)) != 0)
            return "it was issued by an unknown certificate authority";
        return string.Join(", ", chain.ChainStatus.Select(status => status.StatusInformation.Trim()));
    }
}
