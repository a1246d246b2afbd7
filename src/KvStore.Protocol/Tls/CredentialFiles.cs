using System.Security.Cryptography;
using KvStore.Protocol.Text;

namespace KvStore.Protocol.Tls;

/// <summary>Where a program's credentials are, in PEM. Empty: none of that kind.</summary>
/// <param name="Authority">Whom it trusts; several certificates while one authority follows another.</param>
/// <param name="Certificate">Its own certificate, and behind it those between that and the authority.</param>
/// <param name="Key">The certificate's key; empty: it stands in the same file.</param>
internal sealed record CredentialFiles(string Authority, string Certificate, string Key)
{
    /// <summary>Certificates that take the place of files, or null.</summary>
    public LoadedCertificates? Loaded { get; init; }

    /// <summary>What messages call the certificate.</summary>
    public string CertificateName => Loaded?.Certificate is { } own ? $"The certificate '{own.Subject}'" : Certificate;

    public string KeyOrCertificate => Key.Length > 0 ? Key : Certificate;

    /// <exception cref="UnreadableException">One cannot be read.</exception>
    public CredentialTexts Read() => new(Read(Authority), Read(Certificate), Read(KeyOrCertificate));

    private static string Read(string file)
    {
        if (file.Length == 0) return "";
        try
        {
            return TextFile.Read(file, InputLimits.PemBytesMax);
        }
        catch (TextInputException e)
        {
            throw new UnreadableException($"{file} cannot be read: {e.Message}");
        }
    }
}

/// <summary>What stood in the files at one time.</summary>
internal sealed record CredentialTexts(string Authority, string Certificate, string Key)
{
    /// <summary>To tell whether they have changed; the key itself is not kept.</summary>
    public string Digest() =>
        string.Concat(((string[])[Authority, Certificate, Key]).Select(
            text => Convert.ToHexString(SHA256.HashData(System.Text.Encoding.UTF8.GetBytes(text)))));
}

/// <summary>Credentials that cannot be used: one line that names the file and why.</summary>
internal class CredentialException(string message) : Exception(message);

/// <summary>A file that is not there, or that may not be read.</summary>
internal sealed class UnreadableException(string message) : CredentialException(message);
