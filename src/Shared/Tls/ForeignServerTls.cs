using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Shared.Tls;

/// <summary>The TLS settings for a server other than a node, such as etcd or the Kubernetes API server.</summary>
internal static class ForeignServerTls
{
    /// <param name="authorities">The trusted CAs, or none to use the system's. As in the clients of those servers, each
    /// CA is trusted whether it is a root or an intermediate.</param>
    public static SslClientAuthenticationOptions Trusting(X509Certificate2Collection authorities)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = authorities.Count > 0 ? X509ChainTrustMode.CustomRootTrust : X509ChainTrustMode.System,
            RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities);
        return new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = (_, presented, chain, errors) =>
                errors != SslPolicyErrors.None && CertificateCheck.Refusal(presented, chain, errors) is { } refusal
                    ? throw new AuthenticationException(refusal) : true,
        };
    }
}
