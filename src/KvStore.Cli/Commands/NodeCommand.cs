using System.CommandLine;
using System.Text.Json;
using KvStore.Cli.Membership;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class NodeCommand
{
    private const string DoesDrain = """
        Moves all leaderships and replicas off a node, and waits until it is empty.
        The node receives no new replicas until `kvctl node undrain`. Ctrl-C stops the waiting, but not the drain.
        """;

    private const string DoesEvict = """
        Keeps leaders off a node until `kvctl node allow-leaders`, also across restarts.
        The node keeps its replicas and votes, and still leads a group that no other node can lead.
        The command returns at once. `kvctl node list` shows the leaders leaving.
        """;

    private const string DoesRemove = """
        Removes (decommissions) a drained node permanently, and waits until it has left.
        A node that still has replicas is not removed. The node id is never reused.
        """;

    private const string DoesReplace = """
        Replaces a node whose disk or machine is lost, and waits until the new node has its replicas.
        Start the new node first, with an empty data directory and either the lost node's configuration
        or --join and the lost node's NodeId. Ctrl-C stops the waiting, but not the replacement.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("node", "Lists, adds, drains, removes and replaces nodes.", "kvctl node list");
        command.Add(
            builder.Runs(
                CommandBuilder.New("list",
                    "Lists the nodes with their addresses, zone, membership state, numbers of replicas and "
                    + "leaderships, bytes of keys and values, region, measured round trips to the other nodes, "
                    + "memory by use, and whether an operator has evicted their leaders.",
                    "kvctl node list -o json"), (_, context, token) => ListAsync(context, token)));
        command.Add(AddNodeCommand.Build(builder));
        command.Add(Waiting(builder, "drain", DoesDrain, DrainAsync));
        command.Add(Changing(builder, "undrain", "Cancels a drain, so that the node can receive replicas again.",
            "kvctl node drain 2 --no-wait && kvctl node undrain 2",
            (cluster, node, token) => cluster.UndrainNodeAsync(node, token)));
        command.Add(Changing(builder, "evict-leaders", DoesEvict, "kvctl node evict-leaders 2",
            (cluster, node, token) => cluster.EvictLeadersAsync(node, token)));
        command.Add(Changing(builder, "allow-leaders", "Allows a node to lead again after `kvctl node evict-leaders`.",
            "kvctl node allow-leaders 2", (cluster, node, token) => cluster.AllowLeadersAsync(node, token)));
        command.Add(Waiting(builder, "remove", DoesRemove, RemoveAsync));
        command.Add(Waiting(builder, "replace", DoesReplace, ReplaceAsync));
        return command;
    }

    internal static async Task<ExitCode> ListAsync(CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var map = await client.Cluster.MapAsync(cancellationToken);
        context.Print(await DescribeNewestAsync(client, map, context.Format, cancellationToken));
        return ExitCode.Ok;
    }

    /// <summary>
    /// Describes the nodes of the newest map that any node has, which needs no quorum. The first description does not
    /// wait for that map, so that the timeouts for a frozen node overlap.
    /// </summary>
    internal static async Task<CommandOutput> DescribeNewestAsync(KvClient client, KvClusterMap cached,
        OutputFormat format, CancellationToken cancellationToken)
    {
        var survey = client.Cluster.NewestMapAsync(cached, cancellationToken);
        var output = await DescribeAsync(cached);
        var newest = await survey;
        return newest.Revision > cached.Revision ? await DescribeAsync(newest) : output;

        async Task<CommandOutput> DescribeAsync(KvClusterMap map)
        {
            var asking = NodeStates.AskEachAsync(client, map, cancellationToken);
            var bytes = await NodeDataSizes.ReadAsync(client, map, cancellationToken);
            var states = await asking;
            return Describe(NodeStates.WithLeaders(map, states).Groups, states, bytes, format);
        }
    }

    internal static CommandOutput Describe(IReadOnlyList<KvGroup> groups, IEnumerable<NodeState> states,
        IReadOnlyDictionary<ulong, long> bytes, OutputFormat format) => CommandOutput.List(
        [
            "node", "client_address", "peer_address", "zone", "state", "replicas", "leaders", "bytes", "region",
            "round_trips", "memory", "leaders_evicted",
        ],
        from state in states
        let n = state.Node
        select new object?[]
        {
            n.Id, n.ClientAddress, n.PeerAddress, n.Zone, EnumText.Lowercase(n.State),
            groups.Count(g => g.Replicas.Any(r => r.Node == n.Id)), groups.Count(g => g.Leader == n.Id),
            bytes.TryGetValue(n.Id, out var held) ? held : null, n.Region,
            state.Status is null ? null : RoundTripsOf(state.Status, format),
            state.Status?.Memory is { } memory ? MemoryOf(memory, format) : null,
            format == OutputFormat.Json ? n.LeadersEvicted : n.LeadersEvicted ? "yes" : null,
        });

    /// <summary>
    /// Formats the round-trip times to the peers. The JSON field is not called "node", because scripts search the node
    /// list for that name.
    /// </summary>
    private static object RoundTripsOf(KvNodeStatus status, OutputFormat format)
    {
        var peers = status.RoundTrips.OrderBy(peer => peer.Key)
            .Select(peer => (Node: peer.Key, Time: peer.Value.TotalMilliseconds));
        return format == OutputFormat.Json
            ? CommandOutput.List(["peer", "milliseconds"], peers.Select(peer => new object?[] { peer.Node, peer.Time }))
            : string.Join(',', peers.Select(peer => FormattableString.Invariant($"{peer.Node}={peer.Time:0.0}ms")));
    }

    /// <summary>
    /// Formats the memory usage. The text format omits categories below 1 MiB, and the memory level if it is normal.
    /// </summary>
    private static object MemoryOf(KvMemoryStatus memory, OutputFormat format)
    {
        var level = JsonNamingPolicy.SnakeCaseLower.ConvertName(memory.Level.ToString());
        var uses = memory.BytesByUse.OrderByDescending(use => use.Value).ToList();
        if (format == OutputFormat.Json)
            return CommandOutput.One(("used_bytes", memory.UsedBytes), ("limit_bytes", memory.LimitBytes),
                ("level", level),
                ("bytes_by_use", CommandOutput.One([.. uses.Select(use => (use.Key, (object?)use.Value))])));
        var large = uses.Where(use => use.Value >> 20 > 0).Select(use => $"{use.Key}={use.Value >> 20}");
        return $"{memory.UsedBytes >> 20}/{memory.LimitBytes >> 20}MiB {string.Join(',', large)}"
            + (memory.Level == KvMemoryLevel.Normal ? "" : $" {level}");
    }

    private static Command Waiting(CommandBuilder builder, string name, string does,
        Func<ulong, bool, CommandContext, CancellationToken, Task<ExitCode>> run)
    {
        var noWait = new Option<bool>("--no-wait")
        {
            Description = "Return as soon as the cluster has accepted the change",
        };
        var command = CommandBuilder.New(name, does, $"kvctl node {name} 2");
        var node = NodeOf(command);
        command.Add(noWait);
        return builder.Runs(command,
            (parsed, context, token) => run(parsed.GetValue(node), !parsed.GetValue(noWait), context, token));
    }

    private static Command Changing(CommandBuilder builder, string name, string does, string example,
        Func<IKvCluster, ulong, CancellationToken, Task> change)
    {
        var command = CommandBuilder.New(name, does, example);
        var node = NodeOf(command);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            await using var client = await context.ConnectAsync(token);
            await change(client.Cluster, parsed.GetValue(node), token);
            return ExitCode.Ok;
        });
    }

    private static Argument<ulong> NodeOf(Command command)
    {
        var node = new Argument<ulong>("NODE") { Description = "The node id, as shown by kvctl node list" };
        command.Add(node);
        return node;
    }

    private static async Task<ExitCode> DrainAsync(ulong node, bool waits, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        await client.Cluster.DrainNodeAsync(node, cancellationToken);
        if (!waits) return ExitCode.Ok;
        context.Console.ReportsProgress = true;
        try
        {
            var wait = new NodeRemovalWait(client, node, context.Console.Error);
            context.Console.Error.WriteLine(await wait.DrainedAsync(cancellationToken)
                ? $"kvctl: node {node} is empty; to remove it from the cluster, run: kvctl node remove {node}"
                : $"kvctl: node {node} has left the cluster");
            return ExitCode.Ok;
        }
        catch (OperationCanceledException)
        {
            context.Console.Error.WriteLine(
                $"kvctl: node {node} is still being drained; to cancel the drain, run: kvctl node undrain {node}");
            throw;
        }
    }

    private static async Task<ExitCode> ReplaceAsync(ulong node, bool waits, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        try
        {
            await client.Cluster.ReplaceNodeAsync(node, cancellationToken);
        }
        catch (KvPreconditionFailedException)
        {
            // A server of an earlier release rejects a repeated replacement request, so ignore the error if this
            // replacement is already in progress.
            if (!await NodeReplacementWait.IsUnderWayAsync(client, node, cancellationToken)) throw;
        }

        if (!waits) return ExitCode.Ok;
        context.Console.ReportsProgress = true;
        await NodeReplacementWait.WaitAsync(client, node, context.Console.Error, Ambient.Time,
            cancellationToken);
        return ExitCode.Ok;
    }

    private static async Task<ExitCode> RemoveAsync(ulong node, bool waits, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        try
        {
            await client.Cluster.RemoveNodeAsync(node, cancellationToken);
        }
        catch (KvNotFoundException) when (node > 0)
        {
            // Node ids are assigned in ascending order. If a node with a higher id exists, the missing node was already
            // removed, so ignore the error.
            var map = await client.Cluster.MapAsync(cancellationToken);
            if (map.Nodes.All(each => each.Id <= node)) throw;
        }

        if (!waits) return ExitCode.Ok;
        context.Console.ReportsProgress = true;
        await new NodeRemovalWait(client, node, context.Console.Error).GoneAsync(cancellationToken);
        context.Console.Error.WriteLine(
            $"kvctl: node {node} has left the cluster: you can stop its process and delete its data");
        return ExitCode.Ok;
    }
}
