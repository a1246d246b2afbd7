using KvStore.Node;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class ScrubTests
{
    [Fact]
    public async Task A_flipped_byte_in_a_running_store_is_found_and_the_replica_is_rebuilt()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.PutAsync("a", "a value to corrupt");
        // Rebuild node 3's replica from the other nodes. The rebuild writes the record to disk, where the test can
        // corrupt it. Otherwise, the record might be only in memory.
        var group = (await client.Cluster.MapAsync()).Ranges
            .Single(range => range.Keyspace == "default" && range.Keys.Start.Memory.IsEmpty).Group;
        var copy = await client.Cluster.ReseedReplicaAsync(3, group);
        await Patiently.UntilAsync(() => VotesAsync(id => id == copy), "the copy votes");
        var log = Directory.GetFiles($"{nodes.DataDirectory(3)}/groups/{group}", "hlog.log.0",
            SearchOption.AllDirectories).Single();
        using (var file = File.OpenHandle(log, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
            RandomAccess.Write(file, "!"u8, 64 + 36 + 48 + 4);

        Assert.Equal(log, Assert.Single((await client.Cluster.VerifyAsync(nodes.Endpoints[2])).Corruptions).Path);
        await Patiently.UntilAsync(() => VotesAsync(id => id > copy), "the replica is rebuilt");
        Assert.Empty((await client.Cluster.VerifyAsync(nodes.Endpoints[2])).Corruptions);

        async Task<bool> VotesAsync(Func<ulong, bool> isExpected) =>
            (await client.Cluster.MapAsync()).Groups.Single(each => each.Id == group) is { Wanted.Count: 0 } found
            && found.Replicas.Any(replica => replica.Node == 3 && isExpected(replica.Id));
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(Node.Replicas.GroupReplica.RemovedReason, false)]
    [InlineData("a record fails its checksum", true)]
    public void A_replica_that_was_only_removed_from_its_group_has_not_failed(string? reason, bool hasFailed) =>
        Assert.Equal(hasFailed, new ReplicaStatus(default, default, default, default, default, default, default,
            default, default, Keys: 0, StateHash: 0, Sessions: 0, reason).HasFailed);
}
