using System.CommandLine;

namespace KvStore.Cli.Commands;

internal static class ReplicaCommand
{
    private const string DoesReseed = """
        Gives up what a node holds of a group, and copies it anew from the group's other replicas.

        Damaged replicas are copied anew without it. While the copy is under way the group has one replica less; one that works is given up only while all others answer.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("replica", "Verifies and repairs replicas.", "kvctl replica reseed 2 1");
        var node = new Argument<ulong>("NODE") { Description = "The node's number, as kvctl node list shows it" };
        var group = new Argument<ulong>("GROUP") { Description = "The group's number, as kvctl group list shows it" };
        var reseed = CommandBuilder.New("reseed", DoesReseed, "kvctl replica reseed 2 1");
        reseed.Add(node);
        reseed.Add(group);
        command.Add(builder.Runs(reseed,
            (parsed, context, token) =>
                ReseedAsync(parsed.GetValue(node), parsed.GetValue(group), context, token)));
        command.Add(VerifyReplicasCommand.Build(builder));
        return command;
    }

    private static async Task<ExitCode> ReseedAsync(ulong node, ulong group, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken).ConfigureAwait(false);
        var replica = await client.Cluster.ReseedReplicaAsync(node, group, cancellationToken).ConfigureAwait(false);
        context.Console.Error.WriteLine($"kvctl: node {node} copies group {group} anew, as replica {replica}");
        return ExitCode.Ok;
    }
}
