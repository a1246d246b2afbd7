using KvStore.Cli.Commands;
using KvStore.Cli.Output;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>A command has received its cluster map from a node that missed the latest change.</summary>
public sealed class OutdatedMapTests
{
    [Fact]
    public async Task The_list_of_nodes_includes_a_node_that_the_map_lacks()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        var outdated = await cluster.Client.Cluster.MapAsync();
        await cluster.Client.Cluster.AddNodeAsync("127.0.0.1:1", "127.0.0.1:2");

        var list = await NodeCommand.DescribeNewestAsync(cluster.Client, outdated, OutputFormat.Json, default);

        Assert.Equal([1UL, 2UL], list.Rows.Select(row => (ulong)row[0]!));
    }
}
