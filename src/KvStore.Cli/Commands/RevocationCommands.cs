using System.CommandLine;
using System.Security.Cryptography.X509Certificates;
using KvStore.Cli.Certificates;
using KvStore.Cli.Output;
using KvStore.Client.Users;

namespace KvStore.Cli.Commands;

/// <summary>The subcommands of <c>kvctl cert</c> that call the cluster.</summary>
internal static class RevocationCommands
{
    private const string DoesRevoke = """
        Makes all nodes refuse a client's or a node's certificate, and close its connections.
        It takes effect within 5 s, for all certificates with the same key. It is refused if it would lock out the
        caller or the last administrator, or cost a quorum.
        """;

    public static void AddTo(Command parent, CommandBuilder builder)
    {
        parent.Add(OfFile(builder, "revoke", DoesRevoke, revocations => revocations.AddAsync));
        parent.Add(OfFile(builder, "unrevoke", "Makes all nodes accept a revoked certificate again.",
            revocations => revocations.RemoveAsync));
        parent.Add(builder.Runs(
            CommandBuilder.New("revocations", "Lists the revoked keys by SHA-256 hash.", "kvctl cert revocations"),
            (_, context, token) => context.WithClientAsync(async client => context.Print(
                CommandOutput.List(["kind", "name", "key_hash"], (await client.Users.Revocations.ListAsync(token))
                    .Select(key => (object?[])[key.IsNode ? "node" : "client", key.Name, key.KeyHash]))), token)));
    }

    private static Command OfFile(CommandBuilder builder, string verb, string does,
        Func<KvRevocations, Func<X509Certificate2, CancellationToken, Task>> change)
    {
        var file = new Argument<string>("FILE") { Description = "The certificate in PEM format" };
        var command = CommandBuilder.New(verb, does, $"kvctl cert {verb} certs/client-app.crt");
        command.Add(file);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            using var certificate = PemCertificates.Read("the certificate", parsed.GetValue(file)!)[0];
            return await context.WithClientAsync(client => change(client.Users.Revocations)(certificate, token), token);
        });
    }
}
