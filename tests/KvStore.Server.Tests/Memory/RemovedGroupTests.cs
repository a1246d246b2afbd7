using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Server.Tests.Memory;

public sealed class RemovedGroupTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Leases_and_locks_that_were_used_in_a_removed_group_keep_working()
    {
        await using var nodes = await SomeNodes.StartAsync(3, 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Keyspaces.CreateAsync("blue", new() { IsEtcd = true });
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        var held = await client.Locks.AcquireAsync("lock");
        await client.Keyspace("blue").PutAsync("k", "1", new KvWriteOptions { Lease = lease, Fence = held.Fence });

        await client.Keyspaces.DropAsync("blue");

        Assert.Empty((await client.Leases.TimeToLiveAsync(lease, KvLeaseContent.TimesAndKeys))!.Keys);
        await client.Leases.RevokeAsync(lease);
        await held.DisposeAsync();
        await using var next = await client.Locks.AcquireAsync("lock").WaitAsync(Patiently.Limit);
        await client.Keyspaces.CreateAsync("blue", new() { IsEtcd = true });
        Assert.Null(await client.Keyspace("blue").GetAsync("k"));
        await client.Keyspace("blue").PutAsync("k", "2");
    }

    [Fact]
    public async Task A_removed_group_leaves_neither_files_nor_objects()
    {
        await using var nodes = await SomeNodes.StartAsync(1, 1);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Keyspaces.CreateAsync("blue", new() { IsEtcd = true });
        await client.Keyspace("blue").PutAsync("k", "1");
        var group = (await client.Cluster.MapAsync()).Groups[^1].Id;
        var replica = await Task.Run(() =>
            new WeakReference(nodes.Server(1).Node!.LedReplicas.Single(each => each.Group.Value == group)));

        await client.Keyspaces.DropAsync("blue");

        await Patiently.UntilAsync(() => nodes.Server(1).Node!.StatusOf(new(group)) is null, "the replica is gone");
        Assert.False(Directory.Exists($"{nodes.DataDirectory(1)}/groups/{group}"));
        Assert.Empty(Directory.GetFiles(nodes.DataDirectory(1), $"*-{group}"));
        await Patiently.UntilAsync(async () =>
        {
            await client.PutAsync("other", "1");
            GC.Collect();
            return !replica.IsAlive;
        }, "nothing refers to the replica");
    }
}
