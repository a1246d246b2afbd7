using System.CommandLine;
using KvStore.Cli.Membership;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class EncryptionCommand
{
    private const string DoesRewrite = """
        Rewrites the files that are still plaintext or have an earlier key, one node after another, while the nodes keep serving.

        A node whose encryption was switched off decrypts its files. Ctrl-C stops the waiting, but not the current node. Repeating the command resumes it. Exits with code 1 if a node has no key while other nodes encrypt their data.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("encryption", "Shows and completes the encryption of the nodes' files.",
            "kvctl encryption status");
        command.Add(builder.Runs(
            CommandBuilder.New("status",
                "Shows each node's master key id and the bytes that are still plaintext or have an earlier key. Exits "
                + "with code 5 if a node does not answer.", "kvctl encryption status -o json"),
            (_, context, token) => StatusAsync(context, token)));
        var node = new Argument<ulong?>("NODE")
        {
            Description = "The node whose files are rewritten. Default: all nodes", Arity = ArgumentArity.ZeroOrOne,
        };
        var rewrite = CommandBuilder.New("rewrite", DoesRewrite, "kvctl encryption rewrite");
        rewrite.Add(node);
        command.Add(builder.Runs(rewrite,
            (parsed, context, token) => RewriteAsync(parsed.GetValue(node), context, token)));
        return command;
    }

    /// <summary>
    /// Warns of the nodes that have no key while another node encrypts, and returns their ids. A node that is still
    /// decrypting its files has a key.
    /// </summary>
    private static List<ulong> WarnOfMissingKeys(NodeState[] states, TextWriter error)
    {
        if (!states.Any(state => state.Status?.Encryption is { IsEnabled: true })) return [];
        var nodes = states.Where(state => state.Status is { Encryption: null or { KeyId: "" } })
            .Select(state => state.Node.Id).ToList();
        foreach (var node in nodes)
            error.WriteLine($"kvctl: node {node} stores plaintext, although other nodes encrypt their data. Set its "
                + "EncryptionKeyFile or EncryptionKeyCommand, restart it, and run `kvctl encryption rewrite`.");
        return nodes;
    }

    private static async Task<ExitCode> StatusAsync(CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var states =
            await NodeStates.AskAsync(client, await client.Cluster.MapAsync(cancellationToken), cancellationToken);
        // A release that reports nothing cannot encrypt.
        Print(context, states.Select(state =>
            (state.Node.Id, state.Status is { } status ? status.Encryption ?? new KvEncryptionStatus() : null)));
        WarnOfMissingKeys(states, context.Console.Error);
        return states.All(state => state.Status is not null) ? ExitCode.Ok : ExitCode.Unavailable;
    }

    private static async Task<ExitCode> RewriteAsync(ulong? only, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var map = await client.Cluster.MapAsync(cancellationToken);
        var nodes = NodeStates.Choose(map, only);
        var withoutKey =
            WarnOfMissingKeys(await NodeStates.AskEachAsync(client, map, cancellationToken), context.Console.Error);
        var exitCode = nodes.Exists(node => withoutKey.Contains(node.Id)) ? ExitCode.Error : ExitCode.Ok;
        var results = new List<(ulong, KvEncryptionStatus?)>();
        foreach (var node in nodes)
        {
            try
            {
                results.Add((node.Id, await client.Cluster.RewriteFilesAsync(node.ClientAddress, cancellationToken)));
            }
            catch (KvException e) when (e is not KvPermissionDeniedException)
            {
                context.Console.Error.WriteLine($"kvctl: node {node.Id} has not rewritten its files: "
                    + $"{e.Message.TrimEnd('.')}. Repeat `kvctl encryption rewrite {node.Id}`.");
                if (exitCode != ExitCode.Error)
                    exitCode = e is KvPreconditionFailedException ? ExitCode.Error : ExitCode.Unavailable;
            }
        }

        Print(context, results);
        return exitCode;
    }

    private static void Print(CommandContext context, IEnumerable<(ulong Node, KvEncryptionStatus? Status)> nodes) =>
        context.Print(CommandOutput.List(["node", "encryption", "key_id", "plaintext_bytes", "outdated_bytes"],
            nodes.Select(each => new object?[]
            {
                each.Node, Describe(each.Status), each.Status is { KeyId: [_, ..] id } ? id : null,
                each.Status?.PlaintextBytes, each.Status?.OutdatedBytes,
            })));

    private static string Describe(KvEncryptionStatus? status) => status is null ? "no answer"
        : (status.IsEnabled ? "on" : "off") + (status.NeedsRewrite ? ", needs rewrite" : "");
}
