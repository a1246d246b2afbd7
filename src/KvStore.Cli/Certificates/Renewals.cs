using System.Security.Cryptography.X509Certificates;

namespace KvStore.Cli.Certificates;

/// <summary>Selects the certificates that <c>cert renew</c> replaces, before any file is written.</summary>
internal sealed class Renewals(OfflineCertificateAuthority authority, string directory)
{
    /// <summary>
    /// Returns the certificates with these names. They may have been issued by another CA, but must not be CA
    /// certificates themselves.
    /// </summary>
    /// <exception cref="CommandException">A certificate is missing, unreadable or a CA.</exception>
    public List<CertificateFiles> Named(IEnumerable<string> names)
    {
        List<CertificateFiles> chosen = [.. names.Distinct().Select(name => new CertificateFiles(directory, name))];
        foreach (var files in chosen)
        {
            using var certificate = files.ReadWithoutKey();
            if (files.Name == OfflineCertificateAuthority.Name || IsAuthority(certificate))
                throw new CommandException(ExitCode.Usage, $"{files.Certificate} is a CA certificate, which is not "
                    + "renewed but replaced: create another CA in a directory of its own");
        }
        return chosen;
    }

    /// <summary>The node and client certificates that the directory's CA issued. Other files are reported.</summary>
    /// <exception cref="CommandException">Every certificate had to be skipped.</exception>
    public List<CertificateFiles> All(TextWriter notices)
    {
        var all = Directory.EnumerateFiles(directory, "*" + CertificateFiles.CertificateEnding)
            .Select(file => Path.GetFileNameWithoutExtension(file)).Where(name =>
            name != OfflineCertificateAuthority.Name)
            .Order(StringComparer.Ordinal).Select(name => new CertificateFiles(directory, name)).ToList();
        List<CertificateFiles> chosen = [];
        foreach (var files in all)
        {
            if (ReasonToSkip(files) is { } reason) notices.WriteLine($"kvctl: skipped {files.Certificate}: {reason}");
            else chosen.Add(files);
        }
        return chosen.Count > 0 || all.Count == 0
            ? chosen : throw new CommandException(ExitCode.Error, "no certificate was renewed");
    }

    private string? ReasonToSkip(CertificateFiles files)
    {
        var byName = $"; to replace it and its key, run kvctl cert renew {files.Name}";
        try
        {
            using var certificate = files.ReadWithoutKey();
            if (IsAuthority(certificate)) return "it is a CA certificate";
            if (!authority.HasIssued(certificate)) return "another CA issued it" + byName;
            if (files.CertificateContainsKey()) return "it also contains a private key" + byName;
            // Verify that the key matches the certificate. A key that does not match has another use, and the renewal
            // must not overwrite it.
            if (File.Exists(files.Key)) files.Read().Dispose();
            return null;
        }
        catch (CommandException e)
        {
            return e.Message + byName;
        }
    }

    /// <summary>
    /// Returns whether this is a CA certificate. Old root certificates lack the basic constraints extension, so they
    /// are recognized by being self-issued.
    /// </summary>
    private static bool IsAuthority(X509Certificate2 certificate) =>
        certificate.Extensions.OfType<X509BasicConstraintsExtension>().FirstOrDefault()?.CertificateAuthority
            ?? certificate.Subject == certificate.Issuer;
}
