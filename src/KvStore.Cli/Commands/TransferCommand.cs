using System.CommandLine;

namespace KvStore.Cli.Commands;

internal static class TransferCommand
{
    internal sealed record Options(ulong Group, ulong Node);

    public static Command Build(CommandBuilder builder)
    {
        var group = new Argument<ulong>("GROUP") { Description = "The group id, as shown by kvctl group list" };
        var node = new Argument<ulong>("NODE") { Description = "The id of the node that should become the leader" };
        var command =
            CommandBuilder.New("transfer", "Requests a leadership transfer of a Raft group to another node.",
                "kvctl transfer 1 2");
        command.Add(group);
        command.Add(node);
        return builder.Runs(command,
            (parsed, context, token) =>
                RunAsync(new Options(parsed.GetValue(group), parsed.GetValue(node)), context, token));
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        await client.Cluster.TransferLeadershipAsync(options.Group, options.Node, cancellationToken);
        context.Console.Error.WriteLine(
            $"kvctl: requested a leadership transfer of group {options.Group} to node {options.Node}");
        return ExitCode.Ok;
    }
}
