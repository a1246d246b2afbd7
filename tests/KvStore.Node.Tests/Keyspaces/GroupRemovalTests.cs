using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Keyspaces;

public sealed class GroupRemovalTests
{
    [Fact]
    public void A_removal_completes_wherever_a_crash_interrupts_it()
    {
        using var cluster = new KeyspaceCluster(seed: 1);
        for (var round = 0; round < 20; round++)
        {
            var group = cluster.CreateEtcd();
            Assert.Equal(CommandStatus.Ok, cluster.Put("key", 10));
            if (round % 4 == 0) cluster.World.Nodes[2].Crash();
            cluster.BeginDrop();
            cluster.World.RunFor(TimeSpan.FromMilliseconds(10 * round));
            if (round % 4 == 0) cluster.World.Nodes[2].Start();
            else cluster.Restart();
            AwaitRemoved(cluster, group);
        }
    }

    [Fact]
    public void A_group_stays_until_its_leases_have_ended_and_grants_no_more()
    {
        using var cluster = new KeyspaceCluster(seed: 2);
        var group = cluster.CreateEtcd();
        var grant = new GrantLease { TimeToLiveUs = 3_600_000_000, NearKeyspaceId = cluster.Id.Value };
        var lease = cluster.Call(group, new() { GrantLease = grant }).Id;
        cluster.BeginDrop();
        cluster.AwaitGone();
        cluster.World.RunFor(TimeSpan.FromSeconds(12));

        Assert.Equal(CommandStatus.EpochNotMatch, cluster.Call(group, new() { GrantLease = grant }).Status);
        cluster.Create();
        Assert.NotEqual(group, cluster.RangeOf("").Group);
        Assert.Equal(CommandStatus.Ok, cluster.Call(group, new() { RevokeLease = new() { Lease = lease } }).Status);
        AwaitRemoved(cluster, group);
    }

    [Fact]
    public void A_lease_ends_although_a_group_that_used_it_was_removed()
    {
        using var cluster = new KeyspaceCluster(seed: 3);
        var (user, owner) = (cluster.CreateEtcd(), cluster.World.RangeOf("a").Group);
        var lease = cluster.Call(owner, new() { GrantLease = new() { TimeToLiveUs = 3_600_000_000 } }).Id;
        cluster.Call(owner, new() { RegisterLeaseUser = new() { Lease = lease, Group = user.Value } });
        cluster.BeginDrop();
        AwaitRemoved(cluster, user);
        Assert.Equal(CommandStatus.Ok, cluster.Call(owner, new() { RevokeLease = new() { Lease = lease } }).Status);
    }

    private static void AwaitRemoved(KeyspaceCluster cluster, GroupId group) => cluster.World.RunUntil(
        () => cluster.World.Up.All(each => each.Node.Map!.WasRemoved(group) && each.Node.StatusOf(group) is null),
        TimeSpan.FromMinutes(1));
}
