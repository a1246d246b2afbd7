using System.CommandLine;
using KvStore.Cli.Membership;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class GroupCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("group", "Inspects Raft groups.", "kvctl group list");
        command.Add(
            builder.Runs(
                CommandBuilder.New("list",
                    "Lists the Raft groups with their leaders and replicas. A + marks a learner. A voting replica is "
                    + "healthy if it is running, knows its leader and has caught up.",
                    "kvctl group list"), (_, context, token) => ListAsync(context, token)));
        return command;
    }

    internal static async Task<ExitCode> ListAsync(CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var map = await client.Cluster.MapAsync(cancellationToken);
        var states = await NodeStates.AskAsync(client, map, cancellationToken);
        var healthy = await HealthyReplicas.FindAsync(
                states, node => NodeStates.AskAsync(client, node, cancellationToken), cancellationToken);
        context.Print(Describe(NodeStates.WithLeaders(map, states), healthy));
        return ExitCode.Ok;
    }

    private static CommandOutput Describe(KvClusterMap map, HashSet<(ulong Group, ulong Id)> healthy) =>
        CommandOutput.List(["group", "leader", "term", "nodes", "ranges", "replicas", "healthy"],
            map.Groups.Select(g => new object?[]
        {
            g.Id,
            g.Leader == 0 ? "-" : g.Leader,
            g.Term,
            string.Join(',', g.Replicas.Select(r => r.Kind == KvReplicaKind.Learner ? $"{r.Node}+" : $"{r.Node}")),
            map.Ranges.Count(r => r.Group == g.Id),
            g.Replicas.Count(r => r.Kind == KvReplicaKind.Voter),
            g.Replicas.Count(r => r.Kind == KvReplicaKind.Voter && healthy.Contains((g.Id, r.Id))),
        }));
}
