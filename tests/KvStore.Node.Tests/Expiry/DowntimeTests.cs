using System.Text;
using KvStore.Node.Calls;
using KvStore.Node.Expiry;
using KvStore.Node.Tests.IndexedWrites;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Tests.Expiry;

/// <summary>The TTLs of keys keep running while all nodes are down.</summary>
public sealed class DowntimeTests
{
    private const string Dead = "a/dead", Alive = "a/alive";

    private static readonly TimeSpan Outage = TimeSpan.FromMinutes(5);

    public static TheoryData<int, ReadConsistency, bool> Reads => new()
    {
        { 1, ReadConsistency.Linearizable, false }, { 1, ReadConsistency.Linearizable, true },
        { 3, ReadConsistency.Linearizable, false }, { 3, ReadConsistency.Linearizable, true },
        { 3, ReadConsistency.Follower, false }, { 3, ReadConsistency.Follower, true },
        { 3, ReadConsistency.Bounded, false },
    };

    [Theory]
    [MemberData(nameof(Reads))]
    public void No_read_returns_a_key_that_expired_during_downtime(int nodes, ReadConsistency consistency, bool leases)
    {
        using var cluster = VirtualCluster.Started(seed: 1, nodes, options => options with { LeaseReads = leases });
        // The key expires after several batches of other keys.
        Put(cluster, seconds: 30, [.. Enumerable.Range(0, 4 * ExpiryTasks.BatchKeys).Select(i => $"a/{i}")]);
        Put(cluster, seconds: 60, Dead);
        var range = cluster.RangeOf(Dead);
        var query = new GetQuery(new RangeRoute(range.Id, range.Epoch), Encoding.UTF8.GetBytes(Dead), consistency,
            TimeSpan.FromHours(1), null);

        Interrupt(cluster);
        List<Task<GetAnswer>> reads = [];
        for (var until = cluster.Clock.Now + TimeSpan.FromSeconds(3); cluster.Clock.Now < until;)
        {
            reads.AddRange(cluster.Nodes.Select(async node => await node.Node.Reads.GetAsync(query, default)));
            cluster.RunFor(TimeSpan.FromMilliseconds(1));
        }

        var answers = reads.FindAll(read => read.IsCompletedSuccessfully);
        Assert.NotEmpty(answers);
        Assert.All(answers, read => Assert.Null(cluster.Run(read).Value));
    }

    [Fact]
    public void The_first_write_does_not_build_on_a_key_that_expired_during_downtime()
    {
        using var cluster = VirtualCluster.Started(seed: 2);
        Put(cluster, seconds: 60, Dead);
        var range = cluster.RangeOf(Dead);

        Interrupt(cluster);
        var leader = cluster.WaitForLeaderOf(range.Group);
        cluster.RunUntil(() => leader.Node.Reads.Applied(range.Group).Find(range.Id) is not null, Outage);
        cluster.Run(cluster.Propose(leader, range, VirtualBatch.Increment(Dead, 0)));

        Assert.Equal("1", cluster.Get(Dead));
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(0, 5)]
    [InlineData(0, -5)]
    [InlineData(5, 0)]
    [InlineData(-5, 0)]
    [InlineData(-5, 5)]
    public void One_wrong_clock_changes_no_deadline(int hoursBefore, int hoursAfter)
    {
        for (var wrong = 0; wrong < 3; wrong++)
        {
            using var cluster = VirtualCluster.Started(seed: 3);
            cluster.Nodes[wrong].WallClockError = TimeSpan.FromHours(hoursBefore);
            cluster.RunFor(TimeSpan.FromSeconds(1));
            Put(cluster, seconds: 295, Dead);
            Put(cluster, seconds: 310, Alive);

            cluster.Nodes[wrong].WallClockError = TimeSpan.FromHours(hoursAfter);
            Interrupt(cluster);
            cluster.WaitUntilReady();

            Assert.Equal((null, "7"), (cluster.Get(Dead, ReadConsistency.Stale), cluster.Get(Alive)));
            cluster.RunFor(TimeSpan.FromSeconds(10));
            Assert.Null(cluster.Get(Alive));
        }
    }

    /// <summary>Of two clocks that disagree, either may be the wrong one, so only the earlier one is safe.</summary>
    [Theory]
    [InlineData(0, null)]
    [InlineData(5, null)]
    [InlineData(-5, "7")]
    public void A_bare_majority_counts_downtime_as_far_as_its_clocks_agree(int hoursWrong, string? expected)
    {
        using var cluster = VirtualCluster.Started(seed: 8);
        Put(cluster, seconds: 60, Dead);
        Put(cluster, seconds: 400, Alive);

        cluster.Nodes[0].WallClockError = TimeSpan.FromHours(hoursWrong);
        Interrupt(cluster);
        cluster.Nodes[2].Crash();
        cluster.WaitUntilReady();

        Assert.Equal((expected, "7"), (cluster.Get(Dead), cluster.Get(Alive)));
    }

    [Fact]
    public void A_step_of_all_clocks_while_the_group_runs_is_not_downtime()
    {
        using var cluster = VirtualCluster.Started(seed: 4);
        Put(cluster, seconds: 400, Alive);

        foreach (var node in cluster.Nodes) node.WallClockError = TimeSpan.FromDays(1);
        cluster.WaitForLeaderOf(cluster.RangeOf(Alive).Group).Freeze(TimeSpan.FromSeconds(3));
        cluster.RunFor(TimeSpan.FromSeconds(15));
        Interrupt(cluster);
        cluster.WaitUntilReady();

        Assert.Equal("7", cluster.Get(Alive));
    }

    [Fact]
    public void A_lease_waits_for_its_holder_and_a_later_key_gets_its_full_ttl()
    {
        using var cluster = VirtualCluster.Started(seed: 5);
        var group = cluster.RangeOf(Dead).Group;
        var grant = new GroupCommand { GrantLease = new() { TimeToLiveUs = 30_000_000 } };
        var granted = cluster.Run(CallTasks.AskAsync(done =>
            cluster.Nodes[0].Node.Writes.Propose(group, grant, cluster.SoonEnough, CallRetry.WhenRefused, done)));
        Put(cluster, seconds: 30, Dead);

        Interrupt(cluster);
        cluster.WaitUntilReady();
        Put(cluster, seconds: 3, Alive);
        cluster.RunFor(TimeSpan.FromSeconds(2.9));

        var leases = cluster.WaitForLeaderOf(group).Node.Leases;
        Assert.False(cluster.Run(leases.FindAsync(group, new LeaseId(granted.Id), keysMax: 0, default))!.HasEnded);
        Assert.Equal((null, "7"), (cluster.Get(Dead), cluster.Get(Alive)));
        cluster.RunFor(TimeSpan.FromSeconds(0.3));
        Assert.Null(cluster.Get(Alive));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_indexed_record_is_gone_before_the_nodes_are_ready(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 6, isApart);
        var put = VirtualBatch.Put("acct/1", """{"email":"ann","tags":["a"]}""");
        put.Put.TtlMs = 60_000;
        cluster.Send(put);

        Interrupt(cluster.World);
        cluster.World.WaitUntilReady();

        Assert.Null(cluster.World.Get("acct/1"));
        Assert.Equal("", cluster.AssertExact());
    }

    [Fact]
    public void Downtime_is_not_counted_below_its_cluster_version()
    {
        using var cluster =
            VirtualCluster.Started(seed: 7, configure: options => options with { FirstClusterVersionMax = 9 });
        Put(cluster, seconds: 60, Alive);

        Interrupt(cluster);
        cluster.WaitUntilReady();

        Assert.Equal("7", cluster.Get(Alive));
    }

    private static void Put(VirtualCluster cluster, ulong seconds, params string[] keys)
    {
        var commands = Array.ConvertAll(keys, key => VirtualBatch.Put(key, "7"));
        foreach (var command in commands) command.Put.TtlMs = seconds * 1000;

        var range = cluster.RangeOf(keys[0]);
        cluster.Run(cluster.Propose(cluster.WaitForLeaderOf(range.Group), range, commands));
    }

    private static void Interrupt(VirtualCluster cluster)
    {
        foreach (var node in cluster.Nodes) node.Crash();
        cluster.RunFor(Outage);
        foreach (var node in cluster.Nodes) node.Start();
    }
}
