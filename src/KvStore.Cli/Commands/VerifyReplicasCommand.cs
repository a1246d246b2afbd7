using System.CommandLine;
using KvStore.Cli.Membership;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class VerifyReplicasCommand
{
    private const string Does = """
        Verifies the checksums of all stored data on disk now, and starts the repair of corrupt files.

        Exit code 1 means that corruption was found, and 5 that a node could not be verified. Repeating an interrupted command resumes it.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var node = new Argument<ulong?>("NODE")
        {
            Description = "The node to verify. Default: all nodes", Arity = ArgumentArity.ZeroOrOne,
        };
        var command = CommandBuilder.New("verify", Does, "kvctl replica verify");
        command.Add(node);
        return builder.Runs(command, (parsed, context, token) => RunAsync(parsed.GetValue(node), context, token));
    }

    private static async Task<ExitCode> RunAsync(ulong? only, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var nodes = NodeStates.Choose(await client.Cluster.MapAsync(cancellationToken), only);
        var results = await Task.WhenAll(nodes.Select(node => VerifyAsync(client, node, cancellationToken)));
        context.Print(CommandOutput.List(["node", "bytes", "corrupt_files"],
            results.Select(each => new object?[] { each.Node, each.Found?.Bytes, each.Found?.Corruptions.Count })));
        foreach (var (node, found, failure) in results)
        {
            if (failure is not null)
                context.Console.Error.WriteLine($"kvctl: node {node} was not verified: {failure}. When it is running, "
                    + $"repeat `kvctl replica verify {node}`.");
            foreach (var (path, problem, remedy) in found?.Corruptions ?? [])
                context.Console.Error.WriteLine($"kvctl: node {node}: {path}: {problem}. {remedy}");
        }

        return results.Any(each => each.Found is { Corruptions.Count: > 0 }) ? ExitCode.Error
            : results.Any(each => each.Found is null) ? ExitCode.Unavailable : ExitCode.Ok;
    }

    private static async Task<(ulong Node, KvVerification? Found, string? Failure)> VerifyAsync(KvClient client,
        KvNode node, CancellationToken cancellationToken)
    {
        try
        {
            return (node.Id,
                await client.Cluster.VerifyAsync(node.ClientAddress, cancellationToken), null);
        }
        catch (KvException e) when (e is not KvPermissionDeniedException)
        {
            return (node.Id, null, e.Message);
        }
    }
}
