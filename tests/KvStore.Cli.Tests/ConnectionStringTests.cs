using System.Text;

namespace KvStore.Cli.Tests;

/// <summary>kvctl takes the SDK's connection string, and reads secret files as editors save them.</summary>
public sealed class ConnectionStringTests(SingleNode node, UserTests.Cluster secure)
    : IClassFixture<SingleNode>, IClassFixture<UserTests.Cluster>
{
    private const string Secret = "open-sesame";

    [Fact]
    public async Task Keys_have_the_keyspace_and_the_prefix_of_the_string()
    {
        var shop = $"Endpoints={node.Endpoint};DefaultKeyspace=etcd;Prefix=shop/;Timeout=60s";
        await DoAsync(node.Endpoint, "put other 0 --keyspace etcd");
        await DoAsync(shop, "put a 1");
        await DoAsync(shop, "import --key {id}", "id\nb\n");
        await DoAsync(shop, "put c 3 --keyspace default");
        Assert.Equal("other\nshop/a\nshop/b\n", await DoAsync(node.Endpoint, "scan --keys-only --keyspace etcd"));
        Assert.Equal("3\n", await DoAsync(node.Endpoint, "get shop/c"));
        Assert.Equal("""{"key":"a","value":"1"}""" + "\n", await DoAsync(shop, "export a"));
        Assert.Equal("2\n", await DoAsync(shop, "del --all"));
        Assert.Equal("0\n", await DoAsync(node.Endpoint, "get other --keyspace etcd"));
    }

    [Fact]
    public async Task The_commands_of_a_shell_do_not_share_a_prefix_that_only_some_use() =>
        Assert.EndsWith("\n2\n", await DoAsync($"{node.Endpoint};Prefix=shell/", "shell",
            $"export\nput k 2\nget shell/k --endpoints {node.Endpoint}\n"), StringComparison.Ordinal);

    [Fact]
    public async Task A_lock_has_the_scope_of_the_string()
    {
        var scoped = $"{node.Endpoint};DefaultKeyspace=etcd;LockScope=Keyspace";
        await using var client = await Client.KvClient.ConnectAsync(scoped);
        await using var held = await client.Locks.AcquireAsync("scoped");
        var holder = (await client.Locks.DescribeAsync("scoped")).Holder?.Lease.ToString();
        Assert.Contains($"\"{holder}\"", await DoAsync(scoped, "lock describe scoped -o json"),
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_identity_of_the_string_comes_after_the_options_and_before_the_environment()
    {
        await secure.DoAsync("user add bea --with-password", Secret);
        var (root, file) = (secure.Authority.MakeClient("root"), secure.Authority.Write("bea.password", Secret));
        var start = $"{secure.Address};AuthorityFile={secure.Authority.File};Timeout=60s";
        var environment = new Dictionary<string, string> { ["KVCTL_USER"] = "nobody", ["KVCTL_KEY"] = "none" };
        await AssertUserAsync("root", $"{start};CertificateFile={root}");
        environment.Remove("KVCTL_KEY");
        await AssertUserAsync("bea", $"{start};User=bea;Password={Secret}");
        await AssertUserAsync("bea", $"{start};User=bea;PasswordFile={file}");
        await AssertUserAsync("root", $"{start};User=bea;PasswordFile={file}", "--cert", root);

        async Task AssertUserAsync(string user, string connection, params string[] options)
        {
            var run = await CliRun.OfAsync(["user", "whoami", .. options], connection, environment: environment);
            Assert.Equal(("", true), (run.Error, run.Output.Contains(user, StringComparison.Ordinal)));
        }
    }

    [Fact]
    public async Task An_import_takes_a_private_key_beside_its_template()
    {
        var root = secure.Authority.MakeClient("root");
        var key = secure.Authority.Write("moved.pem", await File.ReadAllTextAsync(TestAuthority.KeyOf(root)));
        var certificate = secure.Authority.Write("alone.crt", await File.ReadAllTextAsync(root));
        Assert.Equal("1\n", await secure.DoAsync($"import --cert {certificate} --key {key} --key u/{{id}}", "id\n1\n"));
        Assert.Equal("1\n", await secure.DoAsync($"--key {key} import --cert {certificate} --key u/{{id}}", "id\n1\n"));
    }

    [Theory]
    [InlineData($"127.0.0.1:1;User=a;Password={Secret}", "--endpoints must not contain a password")]
    [InlineData($"127.0.0.1:1;User=a;Password=x;{Secret}=1", "has an unknown name")]
    [InlineData("Prefix=a/", "the connection string has no endpoints")]
    public async Task A_bad_string_is_refused_without_its_password(string connection, string cause) =>
        AssertRefused(await CliRun.OfAsync(["get", "a", "--endpoints", connection]), cause);

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    [Trait("Category", "Long")]
    public async Task Files_with_a_password_or_a_token_may_have_a_byte_order_mark(string encoding)
    {
        var name = encoding.ToLowerInvariant();
        var issuer = new TestIssuer($"https://{name}.example");
        await secure.DoAsync($"user add {name} --with-password", Secret);
        await secure.DoAsync($"issuer trust {name} --url {issuer.Url} --audience {TestIssuer.Audience} "
            + $"--keys {secure.Authority.Write($"{name}.jwks", issuer.KeySet)}");
        await secure.DoAsync($"issuer grant {name} admin --claim sub=shop");
        foreach (var (options, secret) in new[]
            { ($"--user {name} --password-file", Secret), ("--token-file", issuer.Sign("shop")) })
        {
            var file = Save(Encoding.GetEncoding(encoding).GetBytes($"\uFEFF{secret}\r\n"));
            Assert.Contains(name, await secure.DoAsync($"user whoami {options} {file}"), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("--token-file", "utf-8", $"Bearer {Secret}.a.b", "must contain one JWT")]
    [InlineData("--token-file", "utf-16", $"{Secret}.a.b", "UTF-16 without a byte order mark")]
    [InlineData("--user a --password-file", "utf-16", Secret, "UTF-16 without a byte order mark")]
    [InlineData("--user a --password-file", "latin1", $"{Secret}é", "not valid UTF-8")]
    public async Task A_bad_file_is_refused_without_its_content(string options, string encoding, string text,
        string cause) =>
        AssertRefused(await secure.RunAsync($"get a {options} {Save(Encoding.GetEncoding(encoding).GetBytes(text))}"),
            cause);

    private static void AssertRefused(CliRun run, string cause)
    {
        Assert.Contains(cause, run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, run.Error.Replace("\0", "", StringComparison.Ordinal), StringComparison.Ordinal);
        Assert.Equal(2, run.ExitCode);
    }

    private static async Task<string> DoAsync(string connection, string command, string input = "")
    {
        var run = await CliRun.OfAsync(command.Split(' '), connection, input);
        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        return run.Output;
    }

    private string Save(byte[] content)
    {
        var file = secure.Authority.Write("secret", "");
        File.WriteAllBytes(file, content);
        return file;
    }
}
