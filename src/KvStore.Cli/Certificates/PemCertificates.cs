using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Shared.Text;

namespace KvStore.Cli.Certificates;

internal static class PemCertificates
{
    /// <summary>Reads the certificates of a file, of which there is at least one. Private keys are ignored.</summary>
    /// <param name="kind">The role of the file, for error messages.</param>
    /// <exception cref="CommandException">The file is unreadable or has no certificate.</exception>
    public static X509Certificate2Collection Read(string kind, string path)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(InputFile.Read(kind, path, InputLimits.PemBytesMax));
        }
        catch (CryptographicException e)
        {
            throw new CommandException(ExitCode.Usage, $"{kind} {path} cannot be read: {e.Message}");
        }
        return certificates.Count > 0 ? certificates
            : throw new CommandException(ExitCode.Usage, $"{kind} {path} contains no PEM certificate");
    }
}
