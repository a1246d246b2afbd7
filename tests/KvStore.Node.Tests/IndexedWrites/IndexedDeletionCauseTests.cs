using System.Text;
using Google.Protobuf;
using KvStore.Node.Tests.Expiry;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.IndexedWrites;

/// <summary>Indexed records expire through transactions, whose deletes carry the cause.</summary>
public sealed class IndexedDeletionCauseTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_replica_records_why_an_indexed_record_was_deleted(bool isApart)
    {
        var world = VirtualCluster.Started(seed: 1, nodes: 3, configure: options => options with { DataGroups = 4 });
        using var cluster = new IndexedCluster(world, isApart);
        var owner = cluster.OtherGroup("acct/");
        var lease = cluster.Call(owner, new() { GrantLease = new() { TimeToLiveUs = 600_000_000 } }).Id;
        cluster.SendAll(PutWith(1, ttl: 500), PutWith(2, lease: lease), PutWith(3, lease: lease));

        // A client's delete with the same condition as the leader's has no cause.
        var leased = new Compare { Key = Bytes("acct/3"), Lease = lease };
        cluster.Send(Txn.Command(Txn.Of(Txn.Nested(Txn.If(leased, [Txn.Delete("acct/3")], [])))));
        cluster.Call(owner, new() { RevokeLease = new() { Lease = lease } });
        world.RunFor(TimeSpan.FromSeconds(2));

        Assert.Equal("", cluster.AssertExact());
        string[] expected = ["acct/1 Expired", "acct/2 LeaseEnded", "acct/3 None"];
        foreach (var node in world.Nodes)
        {
            var range = node.Node.Reads.Applied(cluster.Records.Group).Find(cluster.Records.Id)!;
            Assert.Equal(expected, DeletionCauseModelTests.Deletions(range)
                .Select(each => $"{Encoding.UTF8.GetString(each.Key.Span)} {each.Cause}").Order());
        }
    }

    [Theory]
    [InlineData(8U, DeletionCause.None)]
    [InlineData(9U, DeletionCause.Expired)]
    public void The_leader_proposes_no_field_that_an_earlier_release_lacks(uint version, DeletionCause cause)
    {
        using var cluster = new IndexedCluster(seed: 2, isApart: true);
        cluster.Send(PutWith(1, ttl: 500));
        cluster.Isolate(cluster.World.Map.Resolve(cluster.Tag, default)!.Group);
        var records = cluster.Machine(cluster.Records.Group).ExpiredRecords;
        cluster.World.RunUntil(() => records.MayExist, MovingCluster.Enough);

        var found = records.FindDeletion(records.FindIntervals(now: 0).Single(), keysMax: 1, now: 0, version);

        Assert.Equal((uint)cause, found!.Value.Deletion.Success.Single().Transaction.Success.Single().Delete.Cause);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_cannot_give_its_delete_a_cause(bool isNested)
    {
        var delete = Txn.Delete("acct/1");
        delete.Delete.Cause = (uint)DeletionCause.Expired;
        var transaction = Txn.Of(isNested ? Txn.Nested(Txn.Of(delete)) : delete);
        transaction.AcrossRanges = isNested;

        var refusal =
            CommandValidator.Check(Batch(Txn.Command(transaction)).ToByteArray(), CommandLimits.Default, out _);

        Assert.Contains("280", refusal?.Message, StringComparison.Ordinal);
    }

    private static Command PutWith(int id, ulong ttl = 0, ulong lease = 0) => new()
    {
        Put = new() { Key = Bytes($"acct/{id}"), Value = Bytes(User($"x{id}", "a")), TtlMs = ttl, Lease = lease },
    };
}
