using System.Diagnostics;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Cli.Local;
using KvStore.Cli.Membership;
using KvStore.Cli.Recovery;
using KvStore.Client.Indexes;
using KvStore.Protocol.V1;
using Microsoft.Extensions.Time.Testing;

namespace KvStore.Cli.Tests;

/// <summary>Administrative commands that are run again after they were interrupted or have completed.</summary>
public sealed class RepeatedCommandTests : IAsyncLifetime
{
    private readonly SingleNode[] _nodes = [new(), new()];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var node in _nodes) await node.CrashAsync();
        foreach (var node in _nodes) await node.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Cluster_recover_and_node_replace_can_be_repeated()
    {
        await StartBothAsync();
        await _nodes[1].CrashAsync();
        Directory.Delete(_nodes[1].Options.DataDirectory, recursive: true);

        var unknown = await CliRun.OfAsync(["cluster", "recover", "--lost", "9"], _nodes[0].Endpoint);
        Assert.Equal((int)ExitCode.NotFound, unknown.ExitCode);
        Assert.Contains("kvctl: ranges 1, 2, 3, 4, 5, 6 lose any writes that the replica of group 1 on node 1",
            (await RunAsync("cluster recover --lost 2")).Error, StringComparison.Ordinal);
        var recovery = await RunAsync("cluster recover --lost 2 --yes");
        Assert.EndsWith("kvctl: group 0 is available again\nkvctl: group 1 is available again\n", recovery.Error,
            StringComparison.Ordinal);
        Assert.Contains("already been recovered", (await RunAsync("cluster recover --lost 2 --yes")).Error,
            StringComparison.Ordinal);

        await using var replacement = await SingleNode.LaunchAsync(_nodes[1].Options);
        await Patiently.UntilAsync(
            () => replacement.NotReadyReason?.Contains("node replace", StringComparison.Ordinal) == true,
            "the empty node asks to be admitted");
        await RunAsync("node replace 2 --no-wait");
        // kvctl may ask any node, including the new one before it has received the cluster map.
        using var channel = GrpcChannel.ForAddress(_nodes[1].Endpoint);
        await Patiently.UntilAsync(async () =>
        {
            var failure = await Record.ExceptionAsync(
                () => new Members.MembersClient(channel).ReplaceNodeAsync(new() { NodeId = 2 }).ResponseAsync);
            Assert.False(failure is RpcException { StatusCode: StatusCode.NotFound }, failure?.Message);
            return failure is null;
        }, "the new node answers");
        await RunAsync("node replace 2");
    }

    [Fact]
    public async Task Cluster_recover_waits_for_the_indexes_each_time()
    {
        await StartBothAsync();
        await using var client = await _nodes[0].ConnectAsync();
        await client.Indexes.CreateAsync(new("user/", "email", new KvIndexField("/email")) { IsUnique = true });
        await _nodes[1].CrashAsync();

        for (var run = 0; run < 2; run++)
            Assert.EndsWith("kvctl: the index 'email' on 'user/' in keyspace 'default' is ready\n",
                (await RunAsync("cluster recover --lost 2 --yes")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Commands_stop_waiting_for_a_cluster_without_a_quorum()
    {
        await StartBothAsync();
        await using var client = await _nodes[0].ConnectAsync();
        await _nodes[1].CrashAsync();
        await Patiently.UntilAsync(
            async () => (await client.Cluster.StatusAsync(_nodes[0].Endpoint)).Replicas.All(each => each.Leader == 0),
            "the groups have no leader");
        using var limit = new CancellationTokenSource(Patiently.Limit);

        var replace = await Assert.ThrowsAsync<CommandException>(
            () => NodeReplacementWait.WaitAsync(client, 2, TextWriter.Null, RacingClock(), limit.Token));
        var recover = await Assert.ThrowsAsync<CommandException>(
            () => new ReconciliationWait([2], RacingClock()).RunAsync(client, TextWriter.Null, limit.Token));

        Assert.All([replace, recover], end =>
        {
            Assert.Equal(ExitCode.Unavailable, end.Code);
            Assert.Contains("group 0 has lost its quorum", end.Message, StringComparison.Ordinal);
        });
    }

    [UnixFact("sh")]
    public async Task Local_add_resumes_with_the_node_of_an_interrupted_run()
    {
        await _nodes[0].InitializeAsync();

        var (run, state) = await RunLocalAddAsync(joiningNode: 1);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Equal((1, null), (state.Nodes.Count, state.JoiningNode));
    }

    [UnixFact("sh")]
    public async Task Local_add_skips_the_id_of_a_removed_node()
    {
        await _nodes[0].InitializeAsync();
        await using var client = Client.KvClient.Create([_nodes[0].Endpoint]);
        await client.Cluster.RemoveNodeAsync(
            await client.Cluster.AddNodeAsync(_nodes[1].Options.ClientAddress, _nodes[1].Options.PeerAddress));

        var (run, _) = await RunLocalAddAsync(joiningNode: null);

        Assert.Contains("node 3 ", run.Error, StringComparison.Ordinal);
    }

    /// <summary>Runs `local add` on the first node's cluster, with a server program that exits at once.</summary>
    private async Task<(CliRun Run, LocalState State)> RunLocalAddAsync(int? joiningNode)
    {
        var running = _nodes[0];
        var directory = Path.GetDirectoryName(running.Options.DataDirectory)!;
        var store = new LocalClusterDirectory(directory, directory);
        // kvctl recognizes a node's process by the configuration file in its arguments. The real node runs inside the
        // test process, so an idle shell with that argument takes its place.
        using var process = Process.Start(
            new ProcessStartInfo("/bin/sh", ["-c", "read never", store.ConfigFile(1)])
            {
                RedirectStandardInput = true,
            })!;
        try
        {
            var node = new LocalNode(1, process.Id, running.Options.ClientAddress, running.Options.PeerAddress,
                running.SpareAddress, store.ConfigFile(1), "log").RunningAs(process);
            // The base port lies below the ports that other tests reserve.
            store.Write(new LocalState(LocalState.CurrentVersion, "t", 19_000, [node]) { JoiningNode = joiningNode });

            var run = await CliRun.OfAsync(["local", "add", "--directory", directory],
                environment: new() { ["KVSTORE_SERVER"] = "/usr/bin/false" });
            return (run, store.Read()!);
        }
        finally
        {
            process.Kill();
        }
    }

    private async Task StartBothAsync()
    {
        var founders = SingleNode.FoundersOf(_nodes);
        foreach (var (i, node) in _nodes.Index()) node.Options = node.Options with
        {
            NodeId = (ulong)i + 1, Founders = founders, DataGroups = 1,
            HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 300, ElectionTimeoutMaxMilliseconds = 600,
        };
        await Task.WhenAll(_nodes.Select(node => node.InitializeAsync()));
    }

    private async Task<CliRun> RunAsync(string command)
    {
        var run = await CliRun.OfAsync([.. command.Split(' '), "--timeout", "60s"], _nodes[0].Endpoint);
        Assert.True(run.ExitCode == 0, $"{command}: {run.Error}");
        return run;
    }

    private static FakeTimeProvider RacingClock() => new() { AutoAdvanceAmount = TimeSpan.FromHours(1) };
}
