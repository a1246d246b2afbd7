using KvStore.Server.Configuration;

namespace KvStore.Cli.Tests;

/// <summary>kvctl user, kvctl role and --user, against a node that requires TLS.</summary>
public sealed class UserTests(UserTests.Cluster cluster) : IClassFixture<UserTests.Cluster>
{
    private const string Password = "open sesame";

    [Fact]
    public async Task A_role_lists_what_it_was_granted()
    {
        await cluster.DoAsync("role add r");
        foreach (var right in (string[])["readwrite --prefix a/", "read --start b --end c", "write --locks job/",
            "read --all --keyspace *", "admin --on metrics", "read --only k"])
            await cluster.DoAsync($"role grant r {right}");
        await cluster.DoAsync("role revoke r write --prefix a/");
        await cluster.DoAsync("role revoke r read --only k");
        var rows = (await cluster.DoAsync("role list")).Split('\n')
            .Select(line => string.Join(' ', line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)));
        Assert.Equal(
            ["r read default a/ a0", "r read default b c", "r write system lock/job/ lock/job0", "r read *",
                "r admin metrics"],
            rows.Where(row => row.StartsWith("r ", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("removed", "", false)]
    [InlineData("kept", " --keep-grants", true)]
    public async Task A_dropped_keyspace_keeps_its_grants_only_on_request(string name, string option, bool keeps)
    {
        await cluster.DoAsync($"keyspace create {name}");
        await cluster.DoAsync($"role add {name}");
        await cluster.DoAsync($"role grant {name} read --prefix {name}/ --keyspace {name}");

        await cluster.DoAsync($"keyspace drop {name} --yes{option}");

        Assert.Equal(keeps, (await cluster.DoAsync("role list")).Contains($"{name}/", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_password_comes_from_a_file_the_environment_or_the_profile()
    {
        await cluster.DoAsync("user add ada --with-password", $"{Password}\n");
        var file = cluster.Authority.Write("ada.password", $"{Password}\n");
        var profile = cluster.Authority.Write("ada.json",
            """{ "AuthorityFile": "ca.crt", "User": "ada", "PasswordFile": "ada.password" }""");
        CliRun[] runs =
        [
            await cluster.RunAsync($"user whoami --user ada --password-file {file}"),
            await CliRun.OfAsync(["user", "whoami", "--profile", profile], cluster.Address),
            await CliRun.OfAsync(["user", "whoami", "--ca", cluster.Authority.File], cluster.Address,
                environment: new() { ["KVCTL_USER"] = "ada", ["KVCTL_PASSWORD"] = Password }),
        ];
        Assert.All(runs, run => Assert.Equal(("", true), (run.Error, run.Output.Contains("ada"))));
        await cluster.DoAsync("user password ada --none");
        var refused = await cluster.RunAsync($"get a --user ada --password-file {file}");
        Assert.Equal((8, "kvctl: wrong name or password\n"), (refused.ExitCode, refused.Error));
    }

    [Theory]
    [InlineData("user delete root", 1, "last administrator")]
    [InlineData("user delete nobody", 3, "there is no user nobody")]
    [InlineData("user add bob --role none", 3, "there is no role none")]
    [InlineData("user add bob --with-password", 2, "standard input has no password")]
    [InlineData("user add bob --password-file file", 2, "requires a user name")]
    [InlineData("get a --user ada", 2, "user ada needs a password")]
    [InlineData("get a --user ada --password-file none", 2, "the password file none cannot be read")]
    [InlineData("get a --token-file none", 2, "The token file none cannot be read")]
    [InlineData("get a --token-file none --user ada", 2, "both a user and a token file")]
    [InlineData("issuer trust sso --audience a", 2, "specify --url or --kubernetes")]
    [InlineData("issuer grant sso r --claim sub", 2, "'sub' is not a valid claim")]
    [InlineData("issuer trust sso --url a --audience a --discovery-url a", 2, "expected an https:// URL;")]
    [InlineData("issuer remove nobody", 3, "there is no token issuer nobody")]
    [InlineData("cert revoke none", 2, "the certificate none cannot be read")]
    [InlineData("role grant r read", 2, "specify exactly one of")]
    [InlineData("role grant r read --all --prefix a", 2, "specify exactly one of")]
    [InlineData("role grant r read --prefix ", 2, "--prefix is empty")]
    [InlineData("role grant r all --all", 2, "'all' is not a valid permission")]
    [InlineData("role grant r admin", 2, "requires --on")]
    public async Task Bad_input_gets_one_line(string command, int exitCode, string cause)
    {
        var run = await cluster.RunAsync(command);
        Assert.Contains(cause, Assert.Single(run.Error.TrimEnd().Split('\n')), StringComparison.Ordinal);
        Assert.Equal(exitCode, run.ExitCode);
    }

    [Fact]
    public async Task An_issuer_can_have_several_audiences_and_accept_client_ids()
    {
        var keys = cluster.Authority.Write("keys.json", new TestIssuer("").KeySet);
        await cluster.DoAsync(
            $"issuer trust pool --url pool --audience web --audience batch --accept-client-id --keys {keys}");
        Assert.Matches("""(?s)"audience": *"web".*"other_audiences": *"batch",\s*"accepts_client_id": *true""",
            await cluster.DoAsync("issuer list -o json"));
        await cluster.DoAsync("issuer remove pool");
    }

    public sealed class Cluster : IAsyncLifetime
    {
        private readonly SingleNode _node = new();
        private string _root = "";

        public TestAuthority Authority { get; } = new();

        public string Address => _node.Options.ClientAddress;

        public async Task InitializeAsync()
        {
            (_node.Options, _root) = (Authority.Secure(_node.Options, TlsMode.Required), Authority.MakeClient("root"));
            await _node.InitializeAsync();
            await DoAsync("user init root");
        }

        public async Task DisposeAsync()
        {
            await _node.DisposeAsync();
            Authority.Dispose();
        }

        internal Task<CliRun> RunAsync(string command, string input = "") =>
            CliRun.OfAsync([.. command.Split(' '), "--timeout", "60s"], Address, input,
                new() { ["KVCTL_CA"] = Authority.File, ["KVCTL_CERT"] = _root });

        internal async Task<string> DoAsync(string command, string input = "")
        {
            var run = await RunAsync(command, input);
            Assert.Equal((0, ""), (run.ExitCode, run.Error));
            return run.Output;
        }
    }
}
