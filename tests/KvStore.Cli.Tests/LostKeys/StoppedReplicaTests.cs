namespace KvStore.Cli.Tests.LostKeys;

/// <summary>Tests <c>kvctl cluster recover</c> on nodes whose replicas have stopped for good.</summary>
public sealed class StoppedReplicaTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_recovery_names_the_stopped_replicas_that_prevent_it()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 3);
        await cluster.DoAsync("put a/1 kept");
        await cluster.SettleAsync();

        await LoseVotesAsync(2, 3);

        // On a busy machine, a call may time out before a node has answered.
        await Patiently.UntilAsync(async () =>
        {
            var run = await cluster.RunAsync("cluster recover --lost 2,3");
            return run.Error.Contains("has stopped, so stop the node for good", StringComparison.Ordinal);
        }, "the error names the nodes to stop");

        await LoseVotesAsync(1);
        await Patiently.UntilAsync(async () =>
        {
            var run = await CliRun.OfAsync(["cluster", "recover", "--timeout", "1s"], cluster.Nodes.Endpoints[0], "");
            return run.Error.Contains("meta group has stopped: the WAL was corrupted", StringComparison.Ordinal);
        }, "the error names the stopped replica");

        async Task LoseVotesAsync(params ulong[] nodes)
        {
            foreach (var id in cluster.Ids) await cluster.Nodes.EndAsync(id);
            foreach (var id in nodes) File.Delete($"{cluster.Nodes.DataDirectory(id)}/wal/votes");
            foreach (var id in cluster.Ids) await cluster.Nodes.RelaunchAsync(id);
        }
    }
}
