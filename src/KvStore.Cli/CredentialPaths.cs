using KvStore.Client;

namespace KvStore.Cli;

/// <summary>The files with which kvctl speaks TLS; all null: it does not.</summary>
internal sealed record CredentialPaths(string? Authority, string? Certificate, string? Key)
{
    /// <summary>Who signs in by password, which is fetched when first needed; null: nobody.</summary>
    public (string Name, Lazy<Password> Password)? User { get; init; }

    /// <summary>The same options with these files.</summary>
    public KvClientOptions In(KvClientOptions options)
    {
        options.AuthorityFile = Authority;
        options.CertificateFile = Certificate;
        options.KeyFile = Key ?? KeyBeside(Certificate);
        (options.User, options.Password) = (User?.Name, User?.Password.Value.Text);
        return options;
    }

    /// <summary>As kvctl cert names it; else the key is looked for in the certificate's own file.</summary>
    private static string? KeyBeside(string? certificate) =>
        certificate is not null && Path.ChangeExtension(certificate, ".key") is var key && File.Exists(key)
            ? key : null;
}
