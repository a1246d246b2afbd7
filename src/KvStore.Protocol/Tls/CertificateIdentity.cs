using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Tls;

/// <summary>
/// The identity in a certificate's subject alternative name (SAN), which is a URI of the form
/// <c>kvstore://CLUSTER/ROLE/NAME</c>.
/// </summary>
internal sealed record CertificateIdentity(string Cluster, string Role, string Name)
{
    /// <summary>The role of a node certificate, in which the name is the node id.</summary>
    public const string NodeRole = "node";
    private const string Scheme = "kvstore";
    private const string AlternativeNames = "2.5.29.17";
    /// <summary>The ASN.1 tag of uniformResourceIdentifier in RFC 5280.</summary>
    private static readonly Asn1Tag Uris = new(TagClass.ContextSpecific, 6);

    /// <summary>
    /// Reads the identity of a certificate. Returns null if it has no such URI, as with a client certificate from an
    /// external CA.
    /// </summary>
    public static CertificateIdentity? Of(X509Certificate2 certificate)
    {
        foreach (var extension in certificate.Extensions)
        {
            if (extension.Oid?.Value != AlternativeNames) continue;
            var names = new AsnReader(extension.RawData, AsnEncodingRules.DER).ReadSequence();
            while (names.HasData)
            {
                if (names.PeekTag().HasSameClassAndValue(Uris))
                {
                    if (Parse(names.ReadCharacterString(UniversalTagNumber.IA5String, Uris)) is { } identity)
                        return identity;
                }
                else
                {
                    names.ReadEncodedValue();
                }
            }
        }

        return null;
    }

    public override string ToString() => $"{Role} {Name} of cluster {Cluster}";

    private static CertificateIdentity? Parse(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var uri) && uri.Scheme == Scheme
            && uri.AbsolutePath.Split('/') is ["", { Length: > 0 } role, { Length: > 0 } name]
            ? new CertificateIdentity(uri.Host, role, Uri.UnescapeDataString(name)) : null;
}
