namespace KvStore.Shared.Text;

/// <summary>Explains why a file does not provide a usable private key.</summary>
internal static class PrivateKeyPem
{
    /// <summary>A message that names the file, or null if the text contains an unencrypted private key.</summary>
    public static string? Problem(string text, string file)
    {
        // PKCS #8 has a label of its own. OpenSSL's traditional format has a header instead.
        if (Has("-----BEGIN ENCRYPTED PRIVATE KEY-----") || Has("Proc-Type: 4,ENCRYPTED"))
            return $"the private key in {file} is encrypted with a passphrase, which is not supported; decrypt it "
                + $"with: openssl pkey -in {file} -out NEW_FILE";
        if (Has("-----BEGIN OPENSSH PRIVATE KEY-----"))
            return $"{file} contains an OpenSSH key; expected a PEM private key in PKCS #8, PKCS #1 or SEC 1 format";
        return Has("PRIVATE KEY-----") ? null : $"{file} contains no private key in PEM format";

        bool Has(string marker) => text.Contains(marker, StringComparison.Ordinal);
    }
}
