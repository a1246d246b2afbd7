using System.Security.Cryptography;
using KvStore.Shared.Text;

namespace KvStore.Protocol.Tls;

/// <summary>The paths of a program's PEM files. An empty path means that the file is not configured.</summary>
/// <param name="Authority">The file with the trusted CAs. It contains several certificates during a CA
/// rotation.</param>
/// <param name="Certificate">The file with the program's own certificate, followed by any intermediate
/// certificates.</param>
/// <param name="Key">The file with the private key, or empty if the key is in the certificate file.</param>
internal sealed record CredentialFiles(string Authority, string Certificate, string Key)
{
    /// <summary>In-memory certificates that are used instead of files, or null.</summary>
    public LoadedCertificates? Loaded { get; init; }

    /// <summary>The name of the certificate in error and log messages.</summary>
    public string CertificateName => Loaded?.Certificate is { } own ? $"The certificate '{own.Subject}'" : Certificate;

    public string KeyOrCertificate => Key.Length > 0 ? Key : Certificate;

    /// <exception cref="UnreadableCredentialException">A file cannot be read.</exception>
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
            throw new UnreadableCredentialException($"{file} cannot be read: {e.Message}");
        }
    }
}

/// <summary>The contents of the credential files at one point in time.</summary>
internal sealed record CredentialTexts(string Authority, string Certificate, string Key)
{
    /// <summary>Returns a hash of the contents, which detects changes without keeping the private key.</summary>
    public string Digest() =>
        string.Concat(((string[])[Authority, Certificate, Key]).Select(
            text => Convert.ToHexString(SHA256.HashData(System.Text.Encoding.UTF8.GetBytes(text)))));
}

/// <summary>The credentials cannot be used. The message is one line with the file name and the cause.</summary>
internal class CredentialException(string message) : Exception(message);

/// <summary>A credential file is missing or cannot be read.</summary>
internal sealed class UnreadableCredentialException(string message) : CredentialException(message);
