using System.Text;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.IndexedWrites;
using KvStore.Node.Tests.Indexes;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Repair;

/// <summary>A record or an entry of an index that is corrupt on all replicas affects no other record.</summary>
public sealed class LostIndexedKeyTests : IDisposable
{
    private const string Lost = "acct/3";
    private const ulong TtlMilliseconds = 8000;

    private static readonly string[] Others = ["acct/1", "acct/2", "acct/4", "acct/5"];
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(3);

    private readonly RottingCluster _rotting = new(seed: 1, dataGroups: 4);

    private VirtualCluster World => _rotting.World;

    public void Dispose() => _rotting.Dispose();

    [Theory, InlineData(false, false), InlineData(false, true), InlineData(true, true)]
    public void The_other_records_expire(bool isApart, bool isNoticed)
    {
        var cluster = Fill(isApart, ttl: TtlMilliseconds);
        LoseRecord(Lost);
        if (isNoticed) Notice(Lost);

        World.RunFor(TimeSpan.FromMilliseconds(TtlMilliseconds) + Settle);

        AssertOnlyLostRecordIsLeft(cluster);
    }

    [Fact]
    public void A_skipped_record_expires_once_it_is_repaired()
    {
        var cluster = Fill(isApart: false, ttl: TtlMilliseconds);
        World.RunFor(TimeSpan.FromSeconds(1));
        _rotting.Corrupt(World.WaitForLeaderOf(cluster.Records.Group), Lost);

        World.RunFor(TimeSpan.FromSeconds(25));

        Assert.Equal("", cluster.AssertExact());
    }

    [Fact]
    public void The_other_keys_of_an_ended_lease_are_deleted()
    {
        var owner = _rotting.Group;
        var cluster = new IndexedCluster(World, isApart: false);
        var lease = cluster.Call(owner, new() { GrantLease = new() { TimeToLiveUs = 600_000_000 } }).Id;
        foreach (var key in Others.Append(Lost)) cluster.Send(PutOf(key, lease: lease));
        LoseRecord(Lost);
        Notice(Lost);

        cluster.Call(owner, new() { RevokeLease = new() { Lease = lease } });
        World.RunFor(Settle);

        AssertOnlyLostRecordIsLeft(cluster);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_lost_entry_keeps_only_its_own_record_from_expiring(bool isApart)
    {
        var cluster = Fill(isApart, ttl: TtlMilliseconds);
        LoseEntry(cluster.Email);

        World.RunFor(TimeSpan.FromMilliseconds(TtlMilliseconds) + Settle);

        AssertOnlyLostRecordIsLeft(cluster);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_lost_entry_refuses_only_the_writes_that_may_change_it(bool isUnique)
    {
        var cluster = Fill(isApart: false);
        LoseEntry(isUnique ? cluster.Email : cluster.Tag);
        var patch = Txn.Command(Txn.Of(Merge("acct/2", """{"age":1}""")));
        var interval = new TransactionDelete { Key = Bytes("acct/4"), End = Bytes("acct/6") };

        cluster.Write("1", User("new", "a"));
        Assert.Equal(CommandStatus.Ok,
            cluster.Send(Txn.Command(Txn.Of(new TransactionOperation { Delete = interval }))).Status);
        if (isUnique) AssertRefused(() => cluster.Send(Put("acct/9", UserOf(Lost))));
        else Assert.Equal(CommandStatus.Ok, cluster.Send(patch).Status);

        AssertRefused(() => cluster.Send(Delete(Lost)));
        interval.Key = Bytes("acct/2");
        AssertRefused(() => cluster.Send(Txn.Command(Txn.Of(new TransactionOperation { Delete = interval }))));
        AssertNoReplicaHasStopped();
    }

    [Fact]
    public void A_write_of_a_lost_record_names_the_remedy()
    {
        var cluster = Fill(isApart: false);
        LoseRecord(Lost);
        Notice(Lost);

        var refusal = AssertRefused(() => cluster.Send(PutOf(Lost)));

        Assert.Contains("kvctl replica accept-loss", refusal, StringComparison.Ordinal);
    }

    [Fact]
    public void A_build_that_is_the_first_to_read_a_lost_record_stops_no_replica()
    {
        var cluster = new MovingCluster(World);
        string[] keys = ["acct/t/logo", "acct/t/users/1"];
        foreach (var key in keys) World.Put(key, UserOf(key));
        foreach (var key in keys) LoseRecord(key);

        var index = cluster.Declare(ByTenantEmail).Id;
        World.RunFor(Settle);

        AssertNoReplicaHasStopped();
        Assert.Equal(IndexState.Building, World.Map.FindIndex(index)!.State);
    }

    [Fact]
    public void A_per_tenant_index_is_built_beside_a_lost_key_that_it_does_not_cover()
    {
        var cluster = new MovingCluster(World);
        foreach (var key in (string[])["acct/t/users/1", "acct/t/logo"]) World.Put(key, UserOf(key));
        LoseRecord("acct/t/logo");
        Notice("acct/t/logo");

        cluster.Declare(ByTenantEmail);

        Assert.Equal(IndexState.Ready, cluster.AwaitBuild("local").State);
    }

    [Fact]
    public void A_transaction_that_reads_a_lost_key_in_another_range_of_its_group_stops_no_replica()
    {
        var cluster = new MovingCluster(World);
        World.Put("horse", "lost");
        cluster.End(cluster.Begin("horse", target: _rotting.Group));
        LoseRecord("horse");
        Notice("horse");

        var transaction = Txn.Of(Txn.Put("apple", "1"), Txn.Get("horse"));
        transaction.AcrossRanges = true;
        var outcome = World.Propose(_rotting.Leader, World.RangeOf("apple"), Txn.Command(transaction));

        AssertRefused(() => World.Run(outcome));
        AssertNoReplicaHasStopped();
    }

    /// <summary>The email address sorts into the part of the index that may be in another group.</summary>
    private static string UserOf(string key) => User($"x-{key}", "a");

    private static Command PutOf(string key, ulong ttl = 0, ulong lease = 0) =>
        new() { Put = new() { Key = Bytes(key), Value = Bytes(UserOf(key)), TtlMs = ttl, Lease = lease } };

    private static string AssertRefused(Action write)
    {
        var message = Assert.Throws<NodeException>(write).Error.Message;
        Assert.Contains("cannot be read", message, StringComparison.Ordinal);
        return message;
    }

    private IndexedCluster Fill(bool isApart, ulong ttl = 0)
    {
        var cluster = new IndexedCluster(World, isApart);
        foreach (var name in (string[])["email", "tag"]) cluster.AwaitBuild(name);
        foreach (var key in Others.Prepend(Lost)) cluster.Send(PutOf(key, ttl));
        return cluster;
    }

    private void LoseRecord(string key)
    {
        World.RunFor(TimeSpan.FromSeconds(1));
        foreach (var node in World.Nodes) _rotting.Corrupt(node, key);
    }

    /// <summary>The other replicas discover their corruption when the first one asks them for the record.</summary>
    private void Notice(string key)
    {
        _rotting.FailToRead(World.Nodes[0], key);
        World.RunFor(Settle);
    }

    private void LoseEntry(KeyspaceId index)
    {
        World.RunFor(TimeSpan.FromSeconds(1));
        var schema = World.Map.FindIndex(index)!.Schema;
        var document = IndexSchema.Parse(Encoding.UTF8.GetBytes(UserOf(Lost)))!;
        var entry = schema.EntriesOf(Encoding.UTF8.GetBytes(Lost), document).Single();
        var range = World.Map.Resolve(index, entry)!;
        foreach (var node in World.Nodes) _rotting.Corrupt(node, range.Group, entry);

        Assert.Throws<NodeException>(() => World.Run(World.Nodes[0].Node.Reads.ReadRangeAsync(
            MovingCluster.RouteOf(range), ReadConsistency.Stale, TimeSpan.Zero, entry,
            static (owned, key) => owned.Store.GetAsync(key, at: null), CancellationToken.None).AsTask()));
        World.RunFor(Settle);
    }

    private void AssertOnlyLostRecordIsLeft(IndexedCluster cluster)
    {
        AssertNoReplicaHasStopped();
        using var snapshot = cluster.Machine(cluster.Records.Group).Owned.Find(cluster.Records.Id)!.Store.Snapshot();
        var left = snapshot.Scan(Bytes("acct/").Memory, Bytes("acct0").Memory, content: ScanContent.KeysOnly);
        Assert.Equal([Lost], left.Select(record => Encoding.UTF8.GetString(record.Key.Span)));
    }

    private void AssertNoReplicaHasStopped() => Assert.All(
        World.Nodes.SelectMany(node => node.Node.Status().Replicas), replica => Assert.Null(replica.StoppedReason));
}
