using System.Text;
using KvStore.Client;
using KvStore.Node;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class ScrubTests
{
    [Fact]
    public async Task A_flipped_byte_in_a_running_store_is_found_and_only_its_record_is_fetched()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.PutAsync("a", ValueOf("a"));
        var group = await FindGroupAsync(client);
        var copy = await WriteToDiskAsync(client, node: 3, group);
        var log = Corrupt(nodes, node: 3, group, "a");

        Assert.Equal(log, Assert.Single((await client.Cluster.VerifyAsync(nodes.Endpoints[2])).Corruptions).Path);
        await Patiently.UntilAsync(() => IsIntactAsync(client, nodes.Endpoints[2], group, copy), "the repair ends");

        Assert.Empty((await client.Cluster.VerifyAsync(nodes.Endpoints[2])).Corruptions);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Three_stopped_nodes_with_different_corrupt_records_start_and_repair_each_other()
    {
        string[] keys = ["a1", "a2", "a3"];
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        foreach (var key in keys) await client.PutAsync(key, ValueOf(key));
        // Complete the log's first page, so that the stored index lists its records.
        for (var i = 0; i < 9; i++) await client.PutAsync($"a/filler/{i}", new string('x', 512 << 10));

        var (group, replicas) = (await FindGroupAsync(client), new List<ulong>());
        for (var node = 1UL; node <= 3; node++) replicas.Add(await WriteToDiskAsync(client, node, group));

        for (var node = 1UL; node <= 3; node++) await nodes.EndAsync(node);
        for (var node = 1UL; node <= 3; node++) Corrupt(nodes, node, group, keys[node - 1]);
        await nodes.RestartAsync();

        foreach (var key in keys) Assert.Equal(ValueOf(key), (await client.GetAsync(key))?.ValueText);
        foreach (var (endpoint, replica) in nodes.Endpoints.Zip(replicas))
            await Patiently.UntilAsync(async () => await IsIntactAsync(client, endpoint, group, replica)
                && (await client.Cluster.VerifyAsync(endpoint)).Corruptions.Count == 0, $"{endpoint} is repaired");
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(Node.Replicas.GroupReplica.RemovedReason, false)]
    [InlineData("a record fails its checksum", true)]
    public void A_replica_that_was_only_removed_from_its_group_has_not_failed(string? reason, bool hasFailed) =>
        Assert.Equal(hasFailed, new ReplicaStatus(default, default, default, default, default, default, default,
            default, default, Keys: 0, StateHash: 0, Sessions: 0, reason).HasFailed);

    private static string ValueOf(string key) => $"the value of {key}";

    private static async Task<ulong> FindGroupAsync(KvClient client) => (await client.Cluster.MapAsync()).Ranges
        .Single(range => range.Keyspace == "default" && range.Keys.Start.Memory.IsEmpty).Group;

    /// <summary>
    /// Rebuilds a node's replica, which writes its records to disk, where a test can corrupt them. Otherwise, they
    /// might be only in memory. Returns the id of the new replica.
    /// </summary>
    private static async Task<ulong> WriteToDiskAsync(KvClient client, ulong node, ulong group)
    {
        var copy = await client.Cluster.ReseedReplicaAsync(node, group);
        await Patiently.UntilAsync(async () =>
            (await client.Cluster.MapAsync()).Groups.Single(each => each.Id == group) is { Wanted.Count: 0 } found
            && found.Replicas.Any(replica => replica.Id == copy), "the copy votes");
        return copy;
    }

    /// <summary>Overwrites a byte of a key's value, and returns the path of the file.</summary>
    private static string Corrupt(SomeNodes nodes, ulong node, ulong group, string key)
    {
        var log = Directory.GetFiles($"{nodes.DataDirectory(node)}/groups/{group}", "hlog.log.0",
            SearchOption.AllDirectories).Single();
        using var file = File.OpenHandle(log, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        var start = new byte[4096];
        RandomAccess.Read(file, start, 0);

        RandomAccess.Write(file, "!"u8, start.AsSpan().IndexOf(Encoding.UTF8.GetBytes(ValueOf(key))));
        return log;
    }

    private static async Task<bool> IsIntactAsync(KvClient client, string endpoint, ulong group, ulong replica) =>
        (await client.Cluster.StatusAsync(endpoint)).Replicas
            .Any(each => (each.Group, each.Id, each.Corruption, each.StoppedReason) == (group, replica, "", ""));
}
