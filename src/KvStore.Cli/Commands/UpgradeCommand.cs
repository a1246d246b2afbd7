using System.CommandLine;
using System.Text;
using KvStore.Cli.Membership;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class UpgradeCommand
{
    private const string Does = """
        Enables the features of a new release after a rolling upgrade, by raising the cluster version.
        The version rises to the newest one that all nodes support. Afterwards, a node cannot be rolled back
        to a release without that version. A node that is down or runs an older release blocks the upgrade
        and is reported.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var dryRun = new Option<bool>("--dry-run")
        {
            Description =
                "Only show the versions that the nodes support. Exits with code 1 if a node blocks the upgrade",
        };
        var command = CommandBuilder.New("upgrade", Does, "kvctl cluster upgrade --dry-run");
        command.Add(dryRun);
        return builder.Runs(command, (parsed, context, token) =>
            parsed.GetValue(dryRun) ? DryRunAsync(context, token) : RunAsync(context, token));
    }

    private static async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var version = await client.Cluster.UpgradeAsync(cancellationToken);
        context.Print(
            new CommandOutput
            {
                Columns = ["cluster_version"], Rows = [[version]], IsList = false,
                Text = Encoding.UTF8.GetBytes($"cluster version {version}\n"),
            });
        return ExitCode.Ok;
    }

    private static async Task<ExitCode> DryRunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var map = await client.Cluster.MapAsync(cancellationToken);
        var states = await NodeStates.AskAsync(client, map, cancellationToken);
        context.Print(
            CommandOutput.List(["node", "release", "newest_cluster_version"],
                states.Select(s => new object?[] { s.Node.Id, s.Status?.Version, s.Status?.NewestClusterVersion })));
        var newest = states.Max(state => state.Status?.NewestClusterVersion ?? map.ClusterVersion);
        List<string> obstacles =
        [
            .. states.Where(state => state.Status is null).Select(state => $"node {state.Node.Id} does not respond"),
            .. states.Where(state => state.Status is { } status && status.NewestClusterVersion < newest)
                .Select(state => $"node {state.Node.Id} runs release {state.Status!.Version}: upgrade it first"),
        ];
        foreach (var obstacle in obstacles) context.Console.Error.WriteLine($"kvctl: {obstacle}");
        context.Console.Error.WriteLine(
            $"kvctl: the cluster has version {map.ClusterVersion}"
            + (newest > map.ClusterVersion && obstacles.Count == 0 ? $" and can be upgraded to {newest}" : ""));
        return obstacles.Count == 0 ? ExitCode.Ok : ExitCode.Error;
    }
}
