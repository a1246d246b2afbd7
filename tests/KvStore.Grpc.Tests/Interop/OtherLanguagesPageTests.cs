using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Server.Tests.Tls;

namespace KvStore.Grpc.Tests.Interop;

/// <summary>Runs the commands and the Python program of the manual against a node that requires TLS.</summary>
public sealed class OtherLanguagesPageTests(NodeWithTls tls) : IClassFixture<NodeWithTls>
{
    private const string Page = "docs/guide/other-languages.md";
    private const string Password = "the password of app";
    private static readonly string Root = Path.GetFullPath(Path.Combine(Peers.TestFolder, "..", ".."));

    [PeerFact(Peer.Python)]
    public async Task The_example_prints_what_its_comments_promise()
    {
        Peers.Require(Peer.Python);
        await AddUserAsync();
        await using var shell = new PeerProcess();
        WriteCredentials(Path.Combine(shell.Folder, ".kvstore", "certs"));
        Directory.CreateSymbolicLink(Path.Combine(shell.Folder, "src"), Path.Combine(Root, "src"));
        var program = BlocksOf("python");
        var folder = Directory.CreateDirectory(Path.Combine(shell.Folder, "python-client")).FullName;
        await File.WriteAllTextAsync(Path.Combine(folder, "example.py"), program);

        // Nothing listens at the second address, so the example has to fail over.
        var run = $"{Peers.Python} python-client/example.py {tls.Node.Options.ClientAddress} {tls.Node.SpareAddress}";
        await PeerProcess.RunAsync(shell, "/bin/sh", ["-ec", $"{BlocksOf("sh")}\n{run} >printed"]);

        var promised = Regex.Matches(program, "# => (.*)").Select(match => match.Groups[1].Value).ToList();
        Assert.NotEmpty(promised);
        Assert.Equal(promised, await File.ReadAllLinesAsync(Path.Combine(shell.Folder, "printed")));
    }

    private static string BlocksOf(string language) =>
        string.Join('\n',
            Regex.Matches(File.ReadAllText(Path.Combine(Root, Page)), $"```{language}\n(.*?)```",
                RegexOptions.Singleline).Select(block => block.Groups[1].Value));

    private async Task AddUserAsync()
    {
        await using var root = await tls.ConnectAsync("root");
        await root.Users.InitializeAsync("root");
        await root.Roles.AddAsync("app");
        await root.Roles.GrantAsync("app", new KvPermission(KvAccess.ReadWrite, KvRange.Prefix("app/")));
        await root.Users.AddAsync("app", Password, ["app"]);
    }

    private void WriteCredentials(string folder)
    {
        Directory.CreateDirectory(folder);
        var certificate = tls.Authority.MakeClient("app");
        File.Copy(tls.Authority.File, Path.Combine(folder, "ca.crt"));
        File.Copy(certificate, Path.Combine(folder, "client-app.crt"));
        File.Copy(TestAuthority.KeyOf(certificate), Path.Combine(folder, "client-app.key"));
        File.WriteAllText(Path.Combine(folder, "app.password"), Password + "\n");
    }
}
