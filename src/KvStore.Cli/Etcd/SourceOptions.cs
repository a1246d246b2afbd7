using System.CommandLine;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Cli.Certificates;
using KvStore.Shared.Text;
using KvStore.Shared.Tls;
using KvStore.Shared.Tls.Platform;

namespace KvStore.Cli.Etcd;

/// <summary>The options for connecting to the source etcd cluster of a migration.</summary>
internal sealed class SourceOptions
{
    private const string PasswordVariable = "KVCTL_ETCD_PASSWORD";

    private readonly Option<string?> _authority = File("--from-ca", "The CA file of etcd. Default: the system's CAs");
    private readonly Option<string?> _certificate = File("--from-cert", "The client certificate for etcd");
    private readonly Option<string?> _key = File("--from-key", "The private key of --from-cert");
    private readonly Option<string?> _passwordFile = File("--from-password-file",
        $"The file that contains the password of --from-user. Default: ${PasswordVariable}, then a prompt");

    private readonly Option<string?> _user = new("--from-user")
    {
        Description = "The etcd user, who must be permitted to read all keys", HelpName = "NAME",
    };

    public Option<string?> Endpoints { get; } = new("--from")
    {
        Description = "The client URLs of etcd, separated by commas", HelpName = "URLS",
    };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[Endpoints, _authority, _certificate, _key, _user, _passwordFile])
            command.Add(option);
    }

    /// <exception cref="CommandException">An option is missing or invalid, or a file cannot be read.</exception>
    public EtcdSource Open(ParseResult parsed, CommandContext context)
    {
        var (authority, certificate) = (parsed.GetValue(_authority), parsed.GetValue(_certificate));
        var (user, passwordFile) = (parsed.GetValue(_user), parsed.GetValue(_passwordFile));
        if (certificate is null && parsed.GetValue(_key) is not null) throw Usage("--from-key requires --from-cert");
        if (user is null && passwordFile is not null) throw Usage("--from-password-file requires --from-user");
        var urls = parsed.GetValue(Endpoints) ?? throw Usage("specify the client URLs of etcd with --from");
        var needsTls = authority is not null || certificate is not null;
        var endpoints = urls.Split(',', StringSplitOptions.TrimEntries).Select(url => Parse(url, needsTls)).ToList();
        var tls = ReadTls(authority, certificate, parsed.GetValue(_key));
        return new EtcdSource(endpoints, tls, user is null ? null : (user, PasswordOf(user)), context.Timeout);

        Password PasswordOf(string name) =>
            passwordFile is not null ? PasswordInput.FromFile(passwordFile)
            : context.Console.Environment(PasswordVariable) is { Length: > 0 } given ? new Password(given)
            : context.Console.IsTerminal() ? new Password(PasswordInput.Ask(context.Console, $"etcd user {name}"))
            : throw Usage($"etcd user {name} needs a password; specify {_passwordFile.Name} or set "
                + $"${PasswordVariable}");
    }

    private static Uri Parse(string text, bool needsTls)
    {
        var url = text.Contains("://", StringComparison.Ordinal) ? text : $"{(needsTls ? "https" : "http")}://{text}";
        if (text.Contains('@', StringComparison.Ordinal))
            throw Usage("--from: a URL must not contain a user or a password; use --from-user");
        if (!Uri.TryCreate(url, UriKind.Absolute, out var parsed)
            || parsed is not { Scheme: "http" or "https", PathAndQuery: "/" })
            throw Usage($"--from: '{text}' is not a valid endpoint. Expected http://HOST:PORT or https://HOST:PORT.");
        return needsTls && parsed.Scheme == "http"
            ? throw Usage($"--from: '{text}' does not use TLS, but a certificate or a CA was specified") : parsed;
    }

    private static SslClientAuthenticationOptions ReadTls(string? authority, string? certificate, string? key)
    {
        var tls = ForeignServerTls.Trusting(authority is null ? [] : PemCertificates.Read("the CA file", authority));
        if (certificate is null) return tls;
        var chain = PemCertificates.Read("the certificate", certificate);
        var keyFile = key ?? certificate;
        try
        {
            using var own = X509Certificate2.CreateFromPem(chain[0].ExportCertificatePem(),
                InputFile.Read("the private key", keyFile, InputLimits.PemBytesMax));
            chain.RemoveAt(0);
            tls.ClientCertificateContext =
                SslStreamCertificateContext.Create(TlsKeys.UsableCopy(own), chain, offline: true);
            return tls;
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw Usage($"{keyFile} does not contain the unencrypted private key of {certificate}; specify the key "
                + "with --from-key");
        }
    }

    private static Option<string?> File(string name, string description) =>
        new(name) { Description = description, HelpName = "FILE" };

    private static CommandException Usage(string message) => new(ExitCode.Usage, message);
}
