using KvStore.Client;

namespace KvStore.Bench;

/// <summary>A cluster's endpoints and credentials, from the same options and variables that kvctl uses.</summary>
internal sealed class ClusterAccess
{
    public const string Usage = """

        For a secured cluster, as with kvctl:

          --ca FILE              the nodes' authority (default $KVCTL_CA)
          --cert FILE            the client's certificate (default $KVCTL_CERT)
          --key FILE             its key (default $KVCTL_KEY, else as the certificate, but with .key)
          --user NAME            signs in with the password in $KVCTL_PASSWORD (default $KVCTL_USER)
        """;

    private readonly string? _authority, _certificate, _key, _user;

    /// <exception cref="UsageException">The endpoints are missing.</exception>
    public ClusterAccess(Arguments arguments)
    {
        Endpoints = arguments.Text("endpoints")?.Split(',', StringSplitOptions.RemoveEmptyEntries)
            ?? throw new UsageException("--endpoints is missing; see kvbench --help");
        (_authority, _certificate, _key, _user) = (Take("ca"), Take("cert"), Take("key"), Take("user"));
        if (Path.ChangeExtension(_certificate, ".key") is var beside && File.Exists(beside)) _key ??= beside;

        string? Take(string name) => arguments.Text(name) ?? Variable($"KVCTL_{name.ToUpperInvariant()}");
    }

    public string[] Endpoints { get; }

    public KvClientOptions Options(KvTransport transport = KvTransport.Session) => new()
    {
        Transport = transport, AuthorityFile = _authority, CertificateFile = _certificate, KeyFile = _key,
        User = _user, Password = _user is null ? null : Variable("KVCTL_PASSWORD"),
    };

    public Task<KvClient> ConnectAsync(KvTransport transport = KvTransport.Session) =>
        KvClient.ConnectAsync(Endpoints, Options(transport));

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;
}
