using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvStore.Protocol.Text;

namespace KvStore.Cli.Certificates;

/// <summary>A certificate and its key: the files NAME.crt and NAME.key of a directory, in PEM.</summary>
internal sealed record CertificateFiles(string Directory, string Name)
{
    public const string CertificateEnding = ".crt";

    public string Certificate => Path.Combine(Directory, Name + CertificateEnding);

    public string Key => Path.Combine(Directory, Name + ".key");

    /// <exception cref="CommandException">One of them is there already.</exception>
    public void MustBeNew()
    {
        foreach (var file in (string[])[Certificate, Key])
            if (Path.Exists(file))
                throw new CommandException(ExitCode.Error, $"{file} already exists; renew it, or remove it first");
    }

    /// <exception cref="CommandException">They cannot be used.</exception>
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

    /// <summary>The key may be on its owner's machine alone, or lost.</summary>
    /// <exception cref="CommandException">It cannot be used.</exception>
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

    /// <summary>Each file is replaced whole; only its owner may read the key.</summary>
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
        // Not ".new", which is a likely name for the next key that an operator has prepared.
        var temporary = file + ".kvctl-tmp";
        // What an interrupted run left would keep its own mode.
        File.Delete(temporary);
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = mode;
        using (var stream = new FileStream(temporary, options)) stream.Write(Encoding.ASCII.GetBytes(pem + "\n"));
        File.Move(temporary, file, overwrite: true);
    }
}
