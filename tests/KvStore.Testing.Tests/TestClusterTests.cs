using KvStore.Client;
using KvStore.Server.Configuration;

namespace KvStore.Testing.Tests;

public sealed class TestClusterTests
{
    [Fact]
    public async Task A_node_has_all_features_at_once_keeps_its_data_over_a_kill_and_leaves_nothing_behind()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        var node = Assert.Single(cluster.Nodes);
        await cluster.Client.PutAsync("a", "1", new KvWriteOptions { TimeToLive = TimeSpan.FromHours(1) });

        await node.KillAsync();
        Assert.False(node.IsRunning);
        await Assert.ThrowsAsync<KvUnavailableException>(() => KvClient.ConnectAsync(cluster.ConnectionString));
        await node.RestartAsync();
        Assert.Equal("1", await cluster.Client.GetStringAsync("a"));
        await Assert.ThrowsAsync<KvNotFoundException>(() => cluster.LeaderOfAsync("a", "unknown"));

        await cluster.DisposeAsync();
        Assert.False(Directory.Exists(node.Options.DataDirectory));
        await Assert.ThrowsAsync<ObjectDisposedException>(() => node.RestartAsync());
    }

    [Fact]
    public async Task Three_nodes_survive_the_loss_of_a_leader_and_the_restarted_node_counts_for_the_quorum()
    {
        await using var cluster = await KvTestCluster.StartAsync(nodes: 3);
        await cluster.Client.IncrementAsync("count", 1, new KvWriteOptions { TimeToLive = TimeSpan.FromHours(1) });

        var first = await cluster.LeaderOfAsync("count");
        await first.KillAsync();
        Assert.Equal(2, (await cluster.Client.IncrementAsync("count")).Value);
        Assert.NotSame(first, await cluster.LeaderOfAsync("count"));

        await first.RestartAsync();
        await cluster.Nodes.First(node => node != first).StopAsync();
        Assert.Equal(3, (await cluster.CreateClient().IncrementAsync("count")).Value);
    }

    [Fact]
    public async Task Invalid_settings_are_reported_and_leave_no_directory()
    {
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => KvTestCluster.StartAsync(nodes: 0));
        var directory = "";
        var error = await Assert.ThrowsAsync<ConfigurationException>(() => KvTestCluster.StartAsync(new()
        {
            ConfigureNode = node =>
            {
                directory = Path.GetDirectoryName(node.DataDirectory)!;
                return node with { DataGroups = 0 };
            },
        }));
        Assert.Contains("DataGroups", error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(directory));
    }
}
