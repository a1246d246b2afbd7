using KvStore.Raft;
using KvStore.Simulation.Faults;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Health;

public sealed class SickNodeTests : IDisposable
{
    private readonly VirtualCluster _cluster =
        VirtualCluster.Started(1, configure: options => options with { DataGroups = 6 });

    private readonly VirtualNode _victim;

    /// <summary>A key whose group the victim leads at first, as it does the meta group.</summary>
    private readonly string _key;

    public SickNodeTests()
    {
        _victim = _cluster.WaitForLeaderOf(GroupId.Meta);
        _key = Enumerable.Range('0', 'z' - '0').Select(letter => $"{(char)letter}")
            .First(key => _cluster.LeaderOf(_cluster.RangeOf(key).Group) == _victim);
    }

    private int Led => _victim.Node.LedReplicas.Count();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("200 ms", "SlowDisk"), InlineData("900 ms", "SlowDisk"), InlineData("hang", "SlowDisk")]
    [InlineData("starve", "Starved")]
    [Trait("Category", "Long")]
    public void A_sick_node_loses_its_leaders_until_it_has_recovered(string fault, string ailment)
    {
        var healthy = Work(5);
        using var moves = new LeaderMoves(_cluster);
        var end = Begin(fault, _victim);
        Work(20);

        Assert.Equal((0, ailment), (Led, $"{_victim.Node.Health.Status.Ailment}"));
        var sick = Work(40);
        Assert.InRange(sick.Put, TimeSpan.Zero, 2 * healthy.Put);
        Assert.InRange(sick.Get, TimeSpan.Zero, 2 * healthy.Get);
        Assert.Empty(_victim.Node.CurrentGroups(_victim.Clock.Now));
        Assert.True(moves.Most == 1, $"{moves}");

        // Nothing is written any more, so only the node's probes can show that it has recovered.
        end();
        _cluster.RunFor(TimeSpan.FromSeconds(28));
        Assert.Equal((0, true), (Led, _victim.Node.Health.Status.IsRecovering));
        _cluster.RunFor(TimeSpan.FromSeconds(30));
        Assert.Equal(2, Led);
        Assert.True(moves.Most <= 2, $"{moves}");
        _victim.Crash();
        _victim.Start();
        _cluster.WaitUntilReady();
    }

    [Theory, InlineData(800), InlineData(1100), InlineData(1500), InlineData(2000)]
    public void Balancing_gives_no_group_to_a_node_whose_disk_has_just_cost_it_a_leadership(int syncMilliseconds)
    {
        // Only a leader that has led for a while is balanced.
        Work(20);
        using var moves = new LeaderMoves(_cluster);
        var unaffected = _cluster.Map.Groups.Where(group => _cluster.LeaderOf(group.Id) != _victim).ToList();
        var terms = TermsOfUnaffected();

        SlowDisk.Slow(_victim, syncMilliseconds);
        Work(20);

        Assert.Equal(terms, TermsOfUnaffected());
        Assert.True(moves.Most == 1, $"{moves}");

        List<Term> TermsOfUnaffected() =>
            [.. unaffected.Select(group => _cluster.WaitForLeaderOf(group.Id).Node.TermOf(group.Id))];
    }

    [Theory, InlineData("200 ms"), InlineData("2 s"), InlineData("starve")]
    [Trait("Category", "Long")]
    public void Nothing_moves_if_all_nodes_are_equally_slow(string fault)
    {
        var terms = Terms();
        var ends = _cluster.Nodes.Select(node => Begin(fault, node)).ToList();
        Work(30);
        foreach (var end in ends) end();
        Work(15);

        Assert.Equal(terms, Terms());
    }

    [Theory, InlineData(1, 3), InlineData(2, 0)]
    public void A_node_is_sick_only_if_all_its_links_are_slow(int links, int ledAfterwards)
    {
        foreach (var peer in _cluster.Nodes.Except([_victim]).Take(links))
            _cluster.Network.Slow(_victim.Id, peer.Id, TimeSpan.FromMilliseconds(200));
        Work(30);

        Assert.Equal(ledAfterwards, Led);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void The_healthy_nodes_even_out_their_leaders_beside_a_node_that_stays_sick()
    {
        Begin("200 ms", _victim);
        Work(10);
        _cluster.RunFor(TimeSpan.FromMinutes(3));
        var restarted = _cluster.Nodes.First(node => node != _victim);
        _cluster.Run(restarted.Node.StopAsync(TimeSpan.FromSeconds(5)));
        restarted.Stopped();
        restarted.Start();
        _cluster.RunFor(TimeSpan.FromSeconds(30));

        Assert.Equal([0, 3, 3], LedDataGroups().Order());
    }

    [Fact]
    public void Nothing_moves_for_occasional_stalls()
    {
        var terms = Terms();
        for (var i = 0; i < 4; i++)
        {
            _victim.Freeze(TimeSpan.FromMilliseconds(350));
            Work(2);
            _cluster.Clock.After(TimeSpan.FromMilliseconds(500), SlowDisk.Slow(_victim, 1200));
            Work(8);
        }

        Assert.Equal(terms, Terms());
    }

    [Fact]
    public void A_get_does_not_wait_for_the_disk_of_its_leader()
    {
        _cluster.Put(_key, "old");
        SlowDisk.Slow(_victim, 200);
        var put = _cluster.Propose(_victim, _cluster.RangeOf(_key), VirtualBatch.Put(_key, "new"));
        _cluster.RunFor(TimeSpan.FromMilliseconds(50));

        Assert.Equal(("old", false), (_cluster.Get(_key), put.IsCompleted));
        Assert.All(_cluster.Nodes, node => Assert.Equal("old", _cluster.Get(_key, ReadConsistency.Follower, node)));
    }

    [Fact]
    public void An_operator_keeps_leaders_off_a_node_through_restarts_and_elections()
    {
        SetEviction(true);
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        Assert.Equal([0, 3, 3], LedDataGroups().Order());
        foreach (var node in _cluster.Nodes.Concat(_cluster.Nodes))
        {
            node.Crash();
            _cluster.RunFor(TimeSpan.FromSeconds(3));
            node.Start();
            _cluster.RunFor(TimeSpan.FromSeconds(3));
            Assert.Equal(0, _victim.Node.Status().Replicas.Sum(replica => replica.TimesLed));
        }
        Assert.Contains("allow-leaders", _cluster.Nodes[1].Node.Health.TransferRefusal(_victim.Id),
            StringComparison.Ordinal);

        SetEviction(false);
        _cluster.RunFor(TimeSpan.FromSeconds(30));
        Assert.Equal([2, 2, 2], LedDataGroups());
    }

    [Fact]
    public void Leaders_stay_if_every_node_is_evicted()
    {
        foreach (var node in _cluster.Nodes) SetEviction(true, node);
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        var terms = Terms();
        Work(20);
        Assert.Equal(terms, Terms());

        _cluster.WaitForLeaderOf(_cluster.RangeOf(_key).Group).Crash();
        _cluster.PutUntilAcknowledged(_key, "still available");
    }

    private void SetEviction(bool evicted, VirtualNode? node = null) =>
        Assert.Null(TrySetEviction(_cluster, node ?? _victim, evicted));

    private static NodeError? TrySetEviction(VirtualCluster cluster, VirtualNode node, bool evicted)
    {
        var done = new TaskCompletionSource<NodeError?>();
        var change = new SetLeaderEviction { NodeId = node.Id.Value, Evicted = evicted };
        node.Node.Calls.Call(GroupId.Meta, new() { ChangeClusterMap = new() { SetLeaderEviction = change } },
            cluster.SoonEnough, Calls.CallRetry.UntilAnswered, (_, _, error) => done.SetResult(error));
        return cluster.Run(done.Task);
    }

    private Action Begin(string fault, VirtualNode node)
    {
        if (fault == "starve") return StarvedNode.Starve(_cluster, node, new(TimeSpan.FromMilliseconds(330), 9));
        if (fault != "hang") return SlowDisk.Slow(node, fault switch { "200 ms" => 200, "900 ms" => 900, _ => 2000 });
        node.Workers.Stalled = "wal";
        return () => node.Workers.Stalled = null;
    }

    /// <summary>Puts and gets a key for a time, and returns the median latencies.</summary>
    private (TimeSpan Put, TimeSpan Get) Work(int seconds)
    {
        List<TimeSpan> puts = [], gets = [];
        for (var end = _cluster.Clock.Now + TimeSpan.FromSeconds(seconds); _cluster.Clock.Now < end;)
        {
            var began = _cluster.Clock.Now;
            _cluster.PutUntilAcknowledged(_key, "value");
            var written = _cluster.Clock.Now;
            Assert.Equal("value", _cluster.Get(_key, ReadConsistency.FollowerQuorum));
            puts.Add(written - began);
            gets.Add(_cluster.Clock.Now - written);
            _cluster.RunFor(TimeSpan.FromMilliseconds(100));
        }
        return (puts.Order().ElementAt(puts.Count / 2), gets.Order().ElementAt(gets.Count / 2));
    }

    private List<int> LedDataGroups() =>
        [.. _cluster.Nodes.Select(node => node.Node.LedReplicas.Count(replica => replica.Group != GroupId.Meta))];

    private List<Term> Terms() => [.. _cluster.Map.Groups.Select(group => _cluster.Nodes[0].Node.TermOf(group.Id))];
}
