using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Cli.Interactive;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Diagnostics;

namespace KvStore.Cli;

/// <summary>Options that every command takes.</summary>
internal sealed class GlobalOptions
{
    private const string DefaultEndpoints = "127.0.0.1:7101,7102,7103";
    public const string EndpointsVariable = "KVCTL_ENDPOINTS", AuthorityVariable = "KVCTL_CA",
        CertificateVariable = "KVCTL_CERT", KeyVariable = "KVCTL_KEY", ProfileVariable = "KVCTL_PROFILE",
        UserVariable = "KVCTL_USER", PasswordVariable = "KVCTL_PASSWORD", TokenFileVariable = "KVCTL_TOKEN_FILE";

    public Option<string?> Endpoints { get; } = new("--endpoints")
    {
        Description =
            "The node addresses, separated by commas, or a connection string. A bare port uses the preceding host. "
            + $"Default: ${EndpointsVariable}, then the profile, then {DefaultEndpoints}",
        HelpName = "URLS",
        Recursive = true,
    };

    public Option<string> Timeout { get; } = new("--timeout")
    {
        Description = "The timeout of each call, such as 500ms, 2s or 1m", HelpName = "TIME", Recursive = true,
        DefaultValueFactory = _ => "10s",
    };

    public Option<string> Keyspace { get; } = new("--keyspace")
    {
        Description = "The keyspace to use", HelpName = "NAME", Recursive = true, DefaultValueFactory = _ => "default",
    };

    public Option<OutputFormat> Output { get; } = new("--output", "-o")
    {
        Description = "The output format. Default: text", HelpName = "text|json|table", Recursive = true,
    };

    public Option<KeyEncoding> Keys { get; } = new("--key-encoding")
    {
        Description = "The encoding of keys and prefixes in arguments and output. Default: utf8, which leaves the "
            + "bytes unchanged",
        HelpName = "utf8|hex|base64", Recursive = true,
    };

    public Option<string?> Authority { get; } = new("--ca")
    {
        Description = $"The certificate authority (CA) file for a cluster with TLS. Default: ${AuthorityVariable}",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> Certificate { get; } = new("--cert")
    {
        Description = $"The client certificate for mutual TLS (mTLS). Default: ${CertificateVariable}",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> Key { get; } = new("--key")
    {
        Description = $"The private key of the client certificate. Default: ${KeyVariable}, then the certificate's "
            + "path with the extension .key",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> User { get; } = new("--user")
    {
        Description = $"Authenticate as this user with a password instead of a certificate. Default: ${UserVariable}",
        HelpName = "NAME", Recursive = true,
    };

    public Option<string?> PasswordFile { get; } = new("--password-file")
    {
        Description = $"The file that contains the password of --user. Default: the password in ${PasswordVariable}, "
            + "then the profile's file, then a prompt",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> TokenFile { get; } = new("--token-file")
    {
        Description = $"Authenticate with the identity provider's token in this file. Default: ${TokenFileVariable}",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> ProfileFile { get; } = new("--profile")
    {
        Description = "A JSON file with defaults for Endpoints, AuthorityFile, CertificateFile, KeyFile, User, "
            + $"PasswordFile and TokenFile. Default: ${ProfileVariable}, then {Profile.Usual} if it exists",
        HelpName = "FILE", Recursive = true,
    };

    public void AddTo(RootCommand root)
    {
        root.Add(Endpoints);
        root.Add(Authority);
        root.Add(Certificate);
        root.Add(Key);
        root.Add(User);
        root.Add(PasswordFile);
        root.Add(TokenFile);
        root.Add(ProfileFile);
        root.Add(Timeout);
        root.Add(Keyspace);
        root.Add(Output);
        root.Add(Keys);
    }

    public CommandContext Read(ParseResult parsed, CliConsole console, SharedConnections? connections = null)
    {
        var profileFile = Of(ProfileFile, ProfileVariable);
        var profile = Profile.Read(profileFile);
        // kvctl local selects its cluster with --directory, so the default profile's credentials may not apply to it.
        if (profileFile is null && parsed.CommandResult.Parent is CommandResult { Command.Name: "local" })
            profile = new Profile { Endpoints = profile.Endpoints };
        var chosenEndpoints = Of(Endpoints, EndpointsVariable) ?? profile.Endpoints;
        var connection = new ConnectionSettings(chosenEndpoints ?? DefaultEndpoints);
        var settings = connection.ToOptions();
        var endpoints = settings.Endpoints.FirstOrDefault()
            ?? throw new CommandException(ExitCode.Usage, "the connection string has no endpoints");
        if (Given(settings.Password) is not null && Given(parsed.GetValue(Endpoints)) is not null)
            throw new CommandException(ExitCode.Usage, "--endpoints must not contain a password, because other users "
                + $"of this machine can see arguments; use PasswordFile, or set ${EndpointsVariable}");
        // An explicit http:// endpoint refers to a different cluster than the profile does, so ignore the profile.
        if (endpoints.Contains("http://", StringComparison.OrdinalIgnoreCase)) profile = new Profile();
        var certificate = Of(Certificate, CertificateVariable, settings.CertificateFile);
        // The first of the options, the connection string, the environment and the profile that names any identity
        // decides. Within it, a user or a token takes precedence over a certificate.
        (string? Certificate, string? User, string? TokenFile)[] sources =
        [
            (Given(parsed.GetValue(Certificate)), Given(parsed.GetValue(User)), Given(parsed.GetValue(TokenFile))),
            (Given(settings.CertificateFile), Given(settings.User), Given(settings.TokenFile)),
            (certificate, Given(console.Environment(UserVariable)), Given(console.Environment(TokenFileVariable))),
            (null, profile.User, profile.TokenFile),
        ];
        var (_, user, tokenFile) = Array.Find(sources, source => source != default);
        if (user is not null && tokenFile is not null)
            throw new CommandException(ExitCode.Usage, "both a user and a token file are set; specify only one");
        var passwordFile = Given(parsed.GetValue(PasswordFile));
        if (user is null && passwordFile is not null)
            throw new CommandException(ExitCode.Usage, "--password-file requires a user name; specify --user");
        // A certificate of the connection string never takes the key of another source, nor the other way around.
        var key = Given(parsed.GetValue(Certificate)) is null && Given(settings.CertificateFile) is not null
            ? Given(parsed.GetValue(Key)) ?? Given(settings.KeyFile)
            : Of(Key, KeyVariable) ?? (certificate is null ? profile.KeyFile : null);
        return new CommandContext(console, endpoints,
            new CredentialPaths(Of(Authority, AuthorityVariable, settings.AuthorityFile) ?? profile.AuthorityFile,
                certificate ?? profile.CertificateFile, key)
            {
                User = user is null ? null : (user, new Lazy<Password>(() => PasswordOf(user))),
                TokenFile = tokenFile,
            },
            IsGiven(Timeout) ? Durations.Parse(parsed.GetValue(Timeout)!, "--timeout") : settings.Timeout,
            IsGiven(Keyspace) ? parsed.GetValue(Keyspace)! : settings.DefaultKeyspace,
            parsed.GetValue(Output), parsed.GetValue(Keys))
        {
            Connections = connections, Connection = connection, HasDefaultEndpoints = chosenEndpoints is null,
            Prefix = ConnectionPrefix.For(parsed.CommandResult.Command, settings.Prefix),
        };

        Password PasswordOf(string name)
        {
            if (passwordFile is not null) return PasswordInput.FromFile(passwordFile);
            if (name == settings.User && settings.Password is { Length: > 0 } text) return new Password(text);
            if (name == settings.User && Given(settings.PasswordFile) is { } path) return PasswordInput.FromFile(path);
            if (Given(console.Environment(PasswordVariable)) is { } given) return new Password(given);
            return name == profile.User && profile.PasswordFile is { } file
                ? PasswordInput.FromFile(file) : new Password(PasswordInput.Ask(console, name));
        }

        string? Of(Option<string?> option, string variable, string? setting = null) =>
            Given(parsed.GetValue(option)) ?? Given(setting) ?? Given(console.Environment(variable));

        bool IsGiven(Option option) => parsed.GetResult(option) is { Implicit: false };
    }

    /// <summary>Treats a blank value as absent, because scripts often pass unset variables as empty strings.</summary>
    private static string? Given(string? text) => string.IsNullOrWhiteSpace(text) ? null : text;
}

/// <summary>The console and the resolved global options, which every command receives.</summary>
internal sealed record CommandContext(CliConsole Console, string Endpoints, CredentialPaths Credentials,
    TimeSpan Timeout, string Keyspace, OutputFormat Format, KeyEncoding Keys)
{
    /// <summary>The connections of the shell that runs the command, or null outside a shell.</summary>
    public SharedConnections? Connections { get; init; }

    /// <summary>The source of the client's settings that kvctl has no option for, such as the lock scope.</summary>
    public ConnectionSettings Connection { get; init; } = ConnectionSettings.None;

    /// <summary>Whether the user has named no endpoints. The default ones also serve for a lone node.</summary>
    public bool HasDefaultEndpoints { get; init; }

    /// <summary>The prefix that the client adds to all keys and lock names.</summary>
    public string Prefix { get; init; } = "";

    /// <summary>Returns a client that the caller disposes. In a shell, its connection stays open after that.</summary>
    public async Task<KvClient> ConnectAsync(CancellationToken cancellationToken,
        KvTransport transport = KvTransport.Unary)
    {
        if (Connections?.Find(this, transport) is { } shared) return shared;
        var client =
            await SignInAsync(transport, options => KvClient.ConnectAsync([Endpoints], options, cancellationToken));
        return Connections?.Add(this, transport, client) ?? client;
    }

    /// <summary>Collects a report from all nodes. In contrast to other commands, it needs no cluster map.</summary>
    public Task<T> DiagnoseAsync<T>(Func<KvDiagnostics, Task<T>> collect) =>
        Connections?.Find(this, KvTransport.Unary) is { } shared ? collect(shared.Cluster.Diagnostics)
            : SignInAsync(KvTransport.Unary, async options =>
            {
                await using var client = KvClient.Create([Endpoints], options);
                return await collect(client.Cluster.Diagnostics);
            });

    /// <summary>Connects, runs the action with the client, and returns success unless the action throws.</summary>
    public async Task<ExitCode> WithClientAsync(Func<KvClient, Task> work, CancellationToken cancellationToken)
    {
        await using var client = await ConnectAsync(cancellationToken);
        await work(client);
        return ExitCode.Ok;
    }

    /// <summary>Formats a key for use in a message.</summary>
    public string Show(KvBytes key) => Printers.Show(Keys.Write(key));

    public void Print(CommandOutput result) => Printers.Print(result, Format, Console);

    /// <summary>
    /// Makes the initial calls. If they are denied and the password file has a byte order mark, it retries with the
    /// mark included, because earlier releases stored the password that way.
    /// </summary>
    private async Task<T> SignInAsync<T>(KvTransport transport, Func<KvClientOptions, Task<T>> call)
    {
        var options = Credentials.In(Connection.ToOptions());
        options.Endpoints.Clear();
        (options.Transport, options.DefaultKeyspace, options.Prefix) = (transport, Keyspace, Prefix);
        (options.Timeout, options.ConnectTimeout) = (Timeout, Connection.ConnectTimeout ?? Timeout);
        Console.ConfigureClient?.Invoke(options);
        try
        {
            return await call(options);
        }
        catch (KvPermissionDeniedException) when (Credentials.User?.Password.Value.AsSetByEarlierReleases is { } marked)
        {
            options.Password = marked;
            var result = await call(options);
            Console.Error.WriteLine($"kvctl: the stored password of {options.User} includes the byte order mark of "
                + $"its file, so other clients cannot use it; set it again with kvctl user password {options.User}");
            return result;
        }
    }
}
