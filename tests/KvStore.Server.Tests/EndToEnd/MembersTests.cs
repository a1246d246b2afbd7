using System.Globalization;
using KvStore.Client;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Nodes that leave a running cluster.</summary>
public sealed class MembersTests
{
    [Fact]
    public async Task A_node_is_drained_and_removed()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 1);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        for (var i = 0; i < 30; i++) await client.PutAsync($"{(char)('a' + (i % 26))}{i}", $"{i}");
        Assert.Equal((int)ClusterVersions.Newest, await client.Cluster.UpgradeAsync());

        await client.Cluster.DrainNodeAsync(2);
        await MapAsync(client, map => map.Groups.All(
            group => group.Id == 0 || group.Replicas.All(replica => replica.Node == 1)), "node 2 is empty");
        var last = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => client.Cluster.DrainNodeAsync(1));
        Assert.Contains("node 1 is the last one", last.Message, StringComparison.Ordinal);

        await MapAsync(client, map => map.Groups.All(group => group.Leader != 2), "node 2 leads nothing");

        await client.Cluster.RemoveNodeAsync(2);
        await MapAsync(client, map => map.Nodes is [{ Id: 1 }], "node 2 has left");
        for (var i = 0; i < 30; i++)
            Assert.Equal($"{i}", (await client.GetAsync($"{(char)('a' + (i % 26))}{i}"))?.ValueText);
        await Assert.ThrowsAsync<KvNotFoundException>(() => client.Cluster.DrainNodeAsync(2));

        // A client that knows only the removed node's address is redirected to the remaining node.
        await using var late = await SingleNode.ConnectAsync([nodes.Endpoints[1]]);
        await MapAsync(late, map => map.Nodes is [{ Id: 1 }], "the node that has left knows the others");

        // The setting Founders still lists the removed node.
        await nodes.EndAsync(2);
        await nodes.EndAsync(1);
        await nodes.RestartAsync(1);
        Assert.Equal("0", await client.GetStringAsync("a0"));
    }

    [Fact]
    public async Task Leaders_are_evicted_from_one_of_three_nodes_and_allowed_again()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);

        await client.Cluster.EvictLeadersAsync(1);
        await MapAsync(client, map => map.Nodes[0].LeadersEvicted && map.Groups.All(group => group.Leader > 1),
            "node 1 leads nothing");
        var refused = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => client.Cluster.TransferLeadershipAsync(0, 1));
        Assert.Contains("kvctl node allow-leaders 1", refused.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<KvNotFoundException>(() => client.Cluster.EvictLeadersAsync(9));

        await client.Cluster.AllowLeadersAsync(1);
        await MapAsync(client, map => !map.Nodes[0].LeadersEvicted, "node 1 may lead");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_leaves_under_writes_and_nothing_is_lost()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 4, replicas: 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        using var done = new CancellationTokenSource();
        // The keys cover all ranges. Each writer counts its acknowledged writes.
        var writers = "ahpv".Select(first => Task.Run(async () =>
        {
            var written = 0;
            for (; !done.IsCancellationRequested; written++)
                Assert.Equal((written / 10) + 1, (await client.IncrementAsync($"{first}/{written % 10}")).Value);
            return (first, written);
        })).ToList();

        await client.Cluster.DrainNodeAsync(2);
        await MapAsync(client, map => map.Groups.All(group => group.Id == 0
            || group.Replicas.Concat(group.Wanted).All(replica => replica.Node != 2)), "node 2 is empty");
        await client.Cluster.RemoveNodeAsync(2);
        await MapAsync(client, map => map.Nodes.All(node => node.Id != 2), "node 2 has left");
        await nodes.EndAsync(2);
        await done.CancelAsync();

        foreach (var (first, written) in await Task.WhenAll(writers))
        {
            var sum = 0;
            await foreach (var entry in client.ScanAsync(KvRange.Prefix($"{first}/")))
                sum += int.Parse(entry.ValueText, CultureInfo.InvariantCulture);
            Assert.Equal(written, sum);
        }
        Assert.All((await client.Cluster.MapAsync()).Groups,
            group => Assert.Equal(3, group.Replicas.Count(replica => replica.Kind == KvReplicaKind.Voter)));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_replica_is_copied_anew_from_the_others()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        for (var i = 0; i < 30; i++) await client.PutAsync($"{(char)('a' + (i % 26))}{i}", $"{i}");
        var copy = await client.Cluster.ReseedReplicaAsync(node: 2, group: 1);
        await MapAsync(client, map => map.Groups.Single(group => group.Id == 1) is { Wanted.Count: 0 } group
            && group.Replicas.Single(replica => replica.Node == 2).Id == copy, "node 2 has the copy");
        for (var i = 0; i < 30; i++)
            Assert.Equal($"{i}", (await client.GetAsync($"{(char)('a' + (i % 26))}{i}"))?.ValueText);
        var none = await Assert.ThrowsAsync<KvNotFoundException>(() => client.Cluster.ReseedReplicaAsync(9, 1));
        Assert.Contains("node 9 has no replica of group 1", none.Message, StringComparison.Ordinal);
    }

    private static Task MapAsync(KvClient client, Func<KvClusterMap, bool> isAsWanted, string what) =>
        Patiently.UntilAsync(async () => isAsWanted(await client.Cluster.MapAsync()), what);
}
