using KvStore.Raft;

namespace KvStore.Cli.Tests.LostKeys;

/// <summary>Tests <c>kvctl cluster recover</c> on nodes whose replicas have stopped for good.</summary>
public sealed class StoppedReplicaTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_recovery_names_the_stopped_replicas_that_prevent_it()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 3);
        await LoseVotesAsync(cluster, 2, 3);

        // On a busy machine, a call may time out before a node has answered.
        await Patiently.UntilAsync(async () =>
        {
            var run = await cluster.RunAsync("cluster recover --lost 2,3");
            return run.Error.Contains("has stopped, so stop the node for good", StringComparison.Ordinal);
        }, "the error names the nodes to stop");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_recovery_without_a_running_meta_replica_names_the_corruption()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 3);
        await LoseVotesAsync(cluster, 1, 2, 3);
        await Patiently.UntilAsync(
            () => cluster.Nodes.Server(1).Node?.View.Find(GroupId.Meta)?.StoppedReason is not null,
            "the replica has stopped");

        // On a busy machine, the short timeout may expire before the node has answered.
        var error = "";
        await Patiently.UntilAsync(async () =>
        {
            var run = await CliRun.OfAsync(["cluster", "recover", "--timeout", "1s"], cluster.Nodes.Endpoints[0]);
            error = run.Error;
            return error.Contains("no cluster map", StringComparison.Ordinal)
                || error.Contains("still bootstrapping", StringComparison.Ordinal);
        }, "the node has explained why it has no map");

        Assert.True(error.Contains("meta group has stopped: the WAL was corrupted", StringComparison.Ordinal), error);
    }

    private static async Task LoseVotesAsync(CorruptibleCluster cluster, params ulong[] nodes)
    {
        await cluster.DoAsync("put a/1 kept");
        await cluster.SettleAsync();

        foreach (var id in cluster.Ids) await cluster.Nodes.EndAsync(id);
        foreach (var id in nodes) File.Delete($"{cluster.Nodes.DataDirectory(id)}/wal/votes");
        foreach (var id in cluster.Ids) await cluster.Nodes.RelaunchAsync(id);
    }
}
