using System.CommandLine;
using KvStore.Client;

namespace KvStore.Bench;

/// <summary>A cluster's endpoints and credentials, from the same options and variables that kvctl uses.</summary>
internal sealed class ClusterAccess
{
    private readonly string? _authority, _certificate, _key, _user;

    /// <exception cref="UsageException">The endpoints are missing.</exception>
    public ClusterAccess(ParseResult parsed)
    {
        Endpoints = parsed.GetValue<string>("--endpoints")?.Split(',', StringSplitOptions.RemoveEmptyEntries)
            ?? throw new UsageException("--endpoints is missing; see kvbench --help");
        (_authority, _certificate, _key, _user) = (Take("ca"), Take("cert"), Take("key"), Take("user"));
        if (Path.ChangeExtension(_certificate, ".key") is var beside && File.Exists(beside)) _key ??= beside;

        string? Take(string name) =>
            parsed.GetValue<string>($"--{name}") ?? Variable($"KVCTL_{name.ToUpperInvariant()}");
    }

    public string[] Endpoints { get; }

    /// <summary>Creates a command with the options that the constructor reads.</summary>
    public static ToolCommand NewCommand(string name, string description)
    {
        var command = new ToolCommand(name, description) { AllowsRepeats = true };
        command.Text("--endpoints", "The nodes, as HOST:PORT separated by commas");
        command.Text("--ca", "The certificate of the nodes' CA (default $KVCTL_CA)");
        command.Text("--cert", "The client's certificate (default $KVCTL_CERT)");
        command.Text("--key", "Its key (default $KVCTL_KEY, or the certificate's path with .key)");
        command.Text("--user", "Signs in with the password in $KVCTL_PASSWORD (default $KVCTL_USER)");
        return command;
    }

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
