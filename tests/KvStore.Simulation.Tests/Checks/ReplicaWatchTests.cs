using KvStore.Node.Calls;
using KvStore.Simulation.Checks;
using KvStore.Simulation.World;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Tests.Checks;

public class ReplicaWatchTests
{
    [Fact]
    public void A_removed_replica_is_not_blamed_for_the_lease_of_the_next_one_on_its_node()
    {
        using var cluster = new VirtualCluster(1) { Configure = VirtualCluster.WithLeaseReads };
        var book = new ReplicaBook([]);
        _ = new ReplicaWatch(cluster, book);
        foreach (var each in cluster.Nodes) each.Start();
        cluster.WaitUntilReady();
        var (node, group) = (cluster.Nodes[2], cluster.RangeOf("a").Group);
        var removed = cluster.StatusOf(node, group).Replica;
        var reseed = new ReseedReplica { GroupId = group.Value, ReplicaId = removed.Value };
        node.Node.Writes.Propose(Raft.GroupId.Meta,
            new GroupCommand { ChangeClusterMap = new() { ReseedReplica = reseed } },
            cluster.SoonEnough, CallRetry.UntilAnswered, static (_, _, error) => Assert.Null(error));
        cluster.RunFor(TimeSpan.FromSeconds(20));
        var next = book.Find(group, cluster.StatusOf(node, group).Replica)!;

        cluster.WaitForLeaderOf(group).Node.TransferLeadership(group, node.Id);
        cluster.RunUntil(() => next.LeaseLeft > TimeSpan.Zero, TimeSpan.FromSeconds(5));
        Assert.True(book.Find(group, removed)!.LeaseLeft <= TimeSpan.Zero);
    }
}
