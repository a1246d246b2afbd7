using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>Options that every command takes.</summary>
internal sealed class GlobalOptions
{
    private const string DefaultEndpoints = "127.0.0.1:7101,7102,7103";
    public const string EndpointsVariable = "KVCTL_ENDPOINTS", AuthorityVariable = "KVCTL_CA",
        CertificateVariable = "KVCTL_CERT", KeyVariable = "KVCTL_KEY", ProfileVariable = "KVCTL_PROFILE",
        UserVariable = "KVCTL_USER", PasswordVariable = "KVCTL_PASSWORD";

    public Option<string?> Endpoints { get; } = new("--endpoints")
    {
        Description =
            $"Nodes, separated by commas; a port alone takes the host before it. Default: ${EndpointsVariable}, else "
            + $"{DefaultEndpoints}",
        HelpName = "URLS",
        Recursive = true,
    };

    public Option<string> Timeout { get; } = new("--timeout")
    {
        Description = "Time for each call, e.g. 500ms, 2s, 1m", HelpName = "TIME", Recursive = true,
        DefaultValueFactory = _ => "10s",
    };

    public Option<string> Keyspace { get; } = new("--keyspace")
    {
        Description = "The keyspace", HelpName = "NAME", Recursive = true, DefaultValueFactory = _ => "default",
    };

    public Option<OutputFormat> Output { get; } = new("--output", "-o")
    {
        Description = "How to print the result", HelpName = "text|json|table", Recursive = true,
    };

    public Option<KeyEncoding> Keys { get; } = new("--key-encoding")
    {
        Description = "How keys and prefixes are written, in arguments and in what is printed; by default as they are",
        HelpName = "utf8|hex|base64", Recursive = true,
    };

    public Option<string?> Authority { get; } = new("--ca")
    {
        Description = $"The certificate of the nodes' authority, for a cluster with TLS. Default: ${AuthorityVariable}",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> Certificate { get; } = new("--cert")
    {
        Description = $"Your certificate. Default: ${CertificateVariable}", HelpName = "FILE", Recursive = true,
    };

    public Option<string?> Key { get; } = new("--key")
    {
        Description = $"Your certificate's key. Default: ${KeyVariable}, else as the certificate, but with .key",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> User { get; } = new("--user")
    {
        Description = $"Sign in as this user, by password instead of by certificate. Default: ${UserVariable}",
        HelpName = "NAME", Recursive = true,
    };

    public Option<string?> PasswordFile { get; } = new("--password-file")
    {
        Description = $"Holds the password of --user. Default: the password is ${PasswordVariable}, else it is typed",
        HelpName = "FILE", Recursive = true,
    };

    public Option<string?> ProfileFile { get; } = new("--profile")
    {
        Description = "A JSON file with Endpoints, AuthorityFile, CertificateFile, KeyFile, User and PasswordFile, "
            + $"for what is not given otherwise. Default: ${ProfileVariable}, else {Profile.Usual} if it is there",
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
        root.Add(ProfileFile);
        root.Add(Timeout);
        root.Add(Keyspace);
        root.Add(Output);
        root.Add(Keys);
    }

    public CommandContext Read(ParseResult parsed, CliConsole console)
    {
        var profile = Profile.Read(Of(ProfileFile, ProfileVariable));
        var endpoints = Of(Endpoints, EndpointsVariable) ?? profile.Endpoints ?? DefaultEndpoints;
        // Who asks for plain text means another cluster than the profile's.
        if (endpoints.Contains("http://", StringComparison.OrdinalIgnoreCase)) profile = new Profile();
        var certificate = Of(Certificate, CertificateVariable);
        // A certificate that is named says who calls, unless a user is named in the same way or a stronger one.
        var user = Given(parsed.GetValue(Certificate)) is not null ? Given(parsed.GetValue(User))
            : Of(User, UserVariable) ?? (certificate is null ? profile.User : null);
        var passwordFile = Given(parsed.GetValue(PasswordFile));
        if (user is null && passwordFile is not null)
            throw new CommandException(ExitCode.Usage, "--password-file holds the password of --user: name the user");
        return new CommandContext(console, endpoints,
            new CredentialPaths(Of(Authority, AuthorityVariable) ?? profile.AuthorityFile,
                certificate ?? profile.CertificateFile,
                Of(Key, KeyVariable) ?? (certificate is null ? profile.KeyFile : null))
            {
                User = user is null ? null : (user, new Lazy<Password>(() => PasswordOf(user))),
            },
            Durations.Parse(parsed.GetValue(Timeout)!, "--timeout"), parsed.GetValue(Keyspace)!,
            parsed.GetValue(Output), parsed.GetValue(Keys));

        Password PasswordOf(string name)
        {
            if (passwordFile is not null) return PasswordInput.FromFile(passwordFile);
            if (Given(console.Environment(PasswordVariable)) is { } given) return new Password(given);
            return name == profile.User && profile.PasswordFile is { } file
                ? PasswordInput.FromFile(file) : new Password(PasswordInput.Ask(console, name));
        }

        string? Of(Option<string?> option, string variable) =>
            Given(parsed.GetValue(option)) ?? Given(console.Environment(variable));
    }

    /// <summary>Scripts leave variables empty that they do not set.</summary>
    private static string? Given(string? text) => string.IsNullOrWhiteSpace(text) ? null : text;
}

/// <summary>What every command is told.</summary>
internal sealed record CommandContext(CliConsole Console, string Endpoints, CredentialPaths Credentials,
    TimeSpan Timeout, string Keyspace, OutputFormat Format, KeyEncoding Keys)
{
    public async Task<KvClient> ConnectAsync(CancellationToken cancellationToken,
        KvTransport transport = KvTransport.Unary)
    {
        var options = Credentials.In(new KvClientOptions
        {
            Transport = transport, Timeout = Timeout, ConnectTimeout = Timeout, DefaultKeyspace = Keyspace,
        });
        try
        {
            return await KvClient.ConnectAsync(Endpoints, options, cancellationToken).ConfigureAwait(false);
        }
        catch (KvPermissionDeniedException) when (Credentials.User?.Password.Value.AsSetByEarlierReleases is { } marked)
        {
            options.Password = marked;
            var client = await KvClient.ConnectAsync(Endpoints, options, cancellationToken).ConfigureAwait(false);
            Console.Error.WriteLine($"kvctl: the stored password of {options.User} includes the byte order mark of "
                + $"its file, so other clients cannot use it; set it again with kvctl user password {options.User}");
            return client;
        }
    }

    /// <summary>For a command that has succeeded when its work returns.</summary>
    public async Task<ExitCode> WithClientAsync(Func<KvClient, Task> work, CancellationToken cancellationToken)
    {
        await using var client = await ConnectAsync(cancellationToken).ConfigureAwait(false);
        await work(client).ConfigureAwait(false);
        return ExitCode.Ok;
    }

    /// <summary>A key in a message.</summary>
    public string Show(KvBytes key) => Printers.Show(Keys.Write(key));

    public void Print(CommandResult result) => Printers.Print(result, Format, Console);
}
