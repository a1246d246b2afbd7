using System.CommandLine;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class AddNodeCommand
{
    private const string Does = """
        Reserves an id for a new node, and prints the command that starts the node.
        A node that starts with --join needs this step only if its certificate must contain the id.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var clients = new Argument<string>("CLIENT_ADDRESS")
        {
            Description = "The HOST:PORT at which the node will serve clients",
        };
        var peers = new Argument<string>("PEER_ADDRESS")
        {
            Description = "The HOST:PORT at which the node will serve other nodes",
        };
        var command = CommandBuilder.New("add", Does, "kvctl node add 127.0.0.1:7109 127.0.0.1:7209");
        command.Add(clients);
        command.Add(peers);
        return builder.Runs(command,
            (parsed, context, token) => RunAsync(parsed.GetValue(clients)!, parsed.GetValue(peers)!, context, token));
    }

    private static async Task<ExitCode> RunAsync(string clients, string peers, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var map = await client.Cluster.MapAsync(cancellationToken);
        var node = await client.Cluster.AddNodeAsync(clients, peers, cancellationToken);
        context.Print(CommandOutput.List(["node", "client_address", "peer_address"], [[node, clients, peers]]));
        var others = string.Join(',', map.Nodes.Where(each => each.Id != node).Select(each => each.ClientAddress));
        context.Console.Error.WriteLine($"kvctl: node {node} can now join; start it with: KvStore.Server --join "
            + $"{others} --ClientAddress {clients} --PeerAddress {peers}");
        return ExitCode.Ok;
    }
}
