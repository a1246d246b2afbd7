using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvStore.Shared.Platform;
using KvStore.Shared.Text;

namespace KvStore.Cli.Certificates;

/// <summary>The PEM files NAME.crt and NAME.key, which hold a certificate and its private key.</summary>
internal sealed record CertificateFiles(string Directory, string Name)
{
    public const string CertificateEnding = ".crt";

    public string Certificate => Path.Combine(Directory, Name + CertificateEnding);

    public string Key => Path.Combine(Directory, Name + ".key");

    /// <exception cref="CommandException">One of the files already exists.</exception>
    public void MustBeNew()
    {
        foreach (var file in (string[])[Certificate, Key])
            if (Path.Exists(file))
                throw new CommandException(ExitCode.Error, $"{file} already exists; renew it, or remove it first");
    }

    /// <exception cref="CommandException">A file is missing or invalid, or the key does not match.</exception>
    public X509Certificate2 Read()
    {
        foreach (var file in (string[])[Certificate, Key])
            if (!File.Exists(file)) throw new CommandException(ExitCode.Error, $"{file} does not exist");
        var key = ReadPem(Key);
        try
        {
            return X509Certificate2.CreateFromPem(ReadPem(Certificate), key);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw new CommandException(ExitCode.Error,
                PrivateKeyPem.Problem(key, Key) ?? $"{Certificate} and {Key} are not a matching certificate and key: "
                    + $"{e.Message}");
        }
    }

    /// <summary>Reads only the certificate, because the key may be lost or exist only on its owner's machine.</summary>
    /// <exception cref="CommandException">The certificate file is missing or invalid.</exception>
    public X509Certificate2 ReadWithoutKey()
    {
        if (!File.Exists(Certificate)) throw new CommandException(ExitCode.Error, $"{Certificate} does not exist");
        try
        {
            return X509Certificate2.CreateFromPem(ReadPem(Certificate));
        }
        catch (CryptographicException)
        {
            throw new CommandException(ExitCode.Error, $"{Certificate} does not contain a PEM certificate");
        }
    }

    public bool CertificateContainsKey() => ReadPem(Certificate).Contains("PRIVATE KEY-----", StringComparison.Ordinal);

    /// <summary>Replaces each file atomically. The key file is readable only by its owner.</summary>
    public void Write(X509Certificate2 certificate, ECDsa key)
    {
        System.IO.Directory.CreateDirectory(Directory);
        Replace(Key, key.ExportPkcs8PrivateKeyPem(), UnixFileMode.UserRead | UnixFileMode.UserWrite);
        Replace(Certificate, certificate.ExportCertificatePem(),
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
    }

    private static string ReadPem(string file) => InputFile.Read("the PEM file", file, InputLimits.PemBytesMax);

    private static void Replace(string file, string pem, UnixFileMode mode)
    {
        // Avoid the suffix ".new", which an operator might use for a key that is prepared for rotation.
        var temporary = file + ".kvctl-tmp";
        // Delete any file that an interrupted run left behind, because it would keep its old permissions.
        File.Delete(temporary);
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        using (var stream = PrivateFiles.Open(temporary, options, mode))
            stream.Write(Encoding.ASCII.GetBytes(pem + "\n"));
        BusyFiles.Move(temporary, file, overwrite: true);
    }
}
