using System.Text.Json;
using Grpc.Net.Client;
using KvStore.Client.Diagnostics;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.WebConsole;

namespace KvStore.Cli.Tests.Diagnostics;

public sealed class EventsCommandTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Moves_repairs_and_elections_are_listed_once_and_in_order_while_a_node_is_down()
    {
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 3, node => node with { DataGroups = 2 });
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Cluster.SplitRangeAsync("m/");
        var rebuilt = await client.Cluster.ReseedReplicaAsync(node: 3, group: 1);
        // Wait until every node knows of the rebuilt replica. Followers learn of a commit later than the leader, so
        // they would report the event late if the leader stopped first.
        foreach (var server in nodes.Servers)
            await Patiently.UntilAsync(() => server.Node!.Map!.Find(new GroupId(1)) is { Wanted.Count: 0 } group
                && group.Replicas.Any(replica => replica.Id.Value == rebuilt), "the node knows the rebuilt replica");
        ulong leader = 0;
        await Patiently.UntilAsync(async () => (leader = (await client.Cluster.MapAsync()).Groups[2].Leader) != 0,
            "the group has a leader");
        await nodes.EndAsync(leader);
        var elections = new KvEventFilter { Kinds = [KvEventKind.Election], Group = 2, Limit = 1 };
        await Patiently.UntilAsync(async () => (await client.Cluster.Diagnostics.ListEventsAsync(elections)).Events
            .Any(each => each.Message.Contains("elected", StringComparison.Ordinal) && each.Node != leader),
            "another node is elected");
        await Patiently.UntilAsync(async () => (await client.Cluster.Diagnostics.ListEventsAsync()).Events
            .Any(each => each.Message == $"Disconnected from node {leader}."), "the lost connection is listed");

        var endpoint = nodes.Endpoints[(int)(leader % 3)];
        var run = await RunAsync(endpoint, "--limit 0 -o json");
        Assert.Equal(5, run.ExitCode);
        Assert.StartsWith($"kvctl: node {leader} (127.0.0.1:", run.Error, StringComparison.Ordinal);
        var json = JsonDocument.Parse(run.Output).RootElement;
        Assert.Equal("unreachable",
            json.GetProperty("missing").EnumerateArray().Single().GetProperty("cause").GetString());
        var lines = json.GetProperty("events").EnumerateArray()
            .Select(each => $"{each.GetProperty("kind")}: {each.GetProperty("message")}").ToList();
        Assert.Matches("move: The split of range .* began: requested by an operator\n(.*\n)*"
            + "move: The split of range .* was committed\n(.*\n)*"
            + "repair: The replica of group 1 on node 3 is being rebuilt\n(.*\n)*"
            + "membership: The replica of group 1 on node 3 is now a voter\n(.*\n)*"
            + $"election: Group 2 elected node . in term .*, in place of node {leader}", string.Join('\n', lines));
        Assert.Distinct(lines.Where(line => line.Contains("elected") || line.Contains("The split")));

        // The web console connects to one node only, which forwards its requests to the other nodes.
        using var channel = GrpcChannel.ForAddress(endpoint);
        var forwarded = await EventTimeline.ReadAsync(new ConsoleNodes(channel.CreateCallInvoker()),
            new(new() { Kinds = { ClusterEventKind.Node } }), Patiently.Limit, CancellationToken.None);
        Assert.Equal(2, forwarded.Events.DistinctBy(each => each.ReportedBy).Count());
        Assert.Equal((leader, NoAnswerCause.Unreachable),
            forwarded.Missing.Select(each => (each.Node, each.Cause)).Single());

        var filtered = await RunAsync(endpoint, "--kind move,repair --node 3 --group 1 --since 1h");
        Assert.Matches(@"^TIME +KIND +NODE +GROUP +MESSAGE\n\S+Z +repair +3 +1 +The replica .* rebuilt\n$",
            filtered.Output);
    }

    [Fact]
    public async Task The_events_before_a_crash_are_listed_after_it()
    {
        var node = new SingleNode();
        await node.InitializeAsync();
        await node.StopAsync();
        await node.InitializeAsync();
        await node.CrashAsync();
        await node.InitializeAsync();
        var all = await RunAsync(node.Endpoint, "--kind node");
        var none = await RunAsync(node.Endpoint, "--until 2020-01-01T00:00:00Z");
        var last = await RunAsync(node.Endpoint, "--kind node --limit 1");
        await node.DisposeAsync();

        Assert.Equal((0, ""), (all.ExitCode, all.Error));
        Assert.Matches(@"MESSAGE\n.* started with release [\d.]+\n.* stopped on request\n"
            + @".* started with release [\d.]+\n"
            + @".* started with release [\d.]+, after it had crashed, failed or been killed\n$", all.Output);
        Assert.EndsWith("MESSAGE\n", none.Output, StringComparison.Ordinal);
        Assert.Equal("kvctl: --limit omits 3 older events; --limit 0 lists all\n", last.Error);
    }

    [Theory]
    [InlineData("--kind elections", "'elections' is not a kind of event; expected election, move,")]
    [InlineData("--since yesterday", "--since: 'yesterday' is not a valid duration")]
    [InlineData("--until 2026-12-20", "--until: '2026-12-20' is not a valid RFC 3339 time")]
    [InlineData("--since 1m --until 1h", "is after the end")]
    [InlineData("--limit -1", "--limit must not be negative")]
    public async Task An_invalid_filter_is_refused_before_any_call(string options, string message)
    {
        var unused = new SingleNode();
        var run = await RunAsync(unused.Endpoint, options);
        await unused.DisposeAsync();
        Assert.Equal(2, run.ExitCode);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
    }

    private static Task<CliRun> RunAsync(string endpoint, string options) =>
        CliRun.OfAsync(["events", .. options.Split(' '), "--timeout", "60s"], endpoint);
}
