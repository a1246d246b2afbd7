using KvStore.Client.Internal.Routing;

namespace KvStore.Client.Tests.RealServer;

/// <summary>
/// Tests how the client chooses the nearest replica among three real nodes with simulated round-trip times.
/// </summary>
public sealed class NearestReplicaTests : IAsyncLifetime
{
    private const string Key = "key";

    /// <summary>
    /// Simulated round-trip times. They are so long that no real delay can change which node is nearest.
    /// </summary>
    private static readonly TimeSpan Middle = TimeSpan.FromMinutes(1), Far = TimeSpan.FromMinutes(3);

    private readonly DistantNode[] _links = [new(), new(), new()];
    private readonly DistantNode.TravelClock _clock = new();
    private SomeNodes _nodes = null!;
    private KvClient _client = null!;

    private GroupRoute Group => _client.Dispatcher.Topology.Current.Find("default", "key"u8)!.Group;

    public async Task InitializeAsync()
    {
        _nodes = await SomeNodes.StartAsync(3, replicas: 3, node => node with
        {
            Region = $"r{node.NodeId}",
            // The tests assign the distances by the leader, so a stall on a busy machine must not change it.
            ElectionTimeoutMinMilliseconds = 3000, ElectionTimeoutMaxMilliseconds = 6000,
        });
        _client = new KvClient(_nodes.Endpoints,
            new KvClientOptions
            {
                Timeout = Patiently.Limit, Transport = KvTransport.Unary, TimeProvider = _clock,
            },
            url => new InterceptedChannel(url, _links[_nodes.Endpoints.ToList().IndexOf(url)]));
        await _client.PutAsync(Key, "0");
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _nodes.DisposeAsync();
    }

    [Fact]
    public async Task Reads_go_to_the_nearest_healthy_replica()
    {
        await _client.GetAsync(Key);
        Assert.Equal(0, _links.Sum(link => link.Probes));

        (_links[0].RoundTrip, _links[1].RoundTrip) = (Far, Middle);
        foreach (var consistency in new[] { KvConsistency.Follower, KvConsistency.Bounded, KvConsistency.Stale })
            await UntilReadsGoToAsync(2, consistency);

        _links[2].IsLagging = true;
        await UntilReadsGoToAsync(1);

        _links[2].IsLagging = false;
        await UntilReadsGoToAsync(2);

        await _nodes.EndAsync(3);
        await UntilReadsGoToAsync(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_watch_that_moves_from_a_distant_leader_delivers_each_event_once(bool compactsMeanwhile)
    {
        var near = _links[Group.Leader % 3];
        TaskCompletionSource established = new(), overtaken = new();
        (near.ProbesWaitFor, near.WatchesWaitFor) = (established.Task, overtaken.Task);
        foreach (var link in _links.Where(link => link != near)) link.RoundTrip = Far;
        await using var watch = _client.WatchAsync(KvRange.Single(Key),
            new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        established.SetResult();

        var writes = 0;
        await Patiently.UntilAsync(async () =>
        {
            await _client.PutAsync(Key, $"{++writes}");
            return near.WatchStreams > 0;
        }, "the watch begins to move");
        await _client.PutAsync(Key, $"{++writes}");
        await _client.PutAsync(Key, $"{++writes}");
        if (compactsMeanwhile) await _client.CompactAsync((await _client.GetAsync(Key))!.Value.ModRevision, Key);
        overtaken.SetResult();
        await Patiently.UntilAsync(() => near.WatchResponses > 0, "the near node has responded");
        await _client.PutAsync(Key, $"{++writes}");

        var versions = new List<ulong>();
        while (versions.Count < writes && await watch.MoveNextAsync())
            versions.AddRange(watch.Current.Events.Select(happened => happened.Entry.Version));
        Assert.Equal(Enumerable.Range(2, writes).Select(version => (ulong)version), versions);
    }

    [Fact]
    public async Task A_watch_stays_at_the_replica_whose_confirmation_is_on_its_way_during_a_compaction()
    {
        var first = (await _client.PutAsync(Key, "1")).Revision;
        await _client.PutAsync(Key, "2");
        var last = (await _client.PutAsync(Key, "3")).Revision;
        _clock.Stop();
        var (far, near) = (_links[Group.Leader - 1], _links[Group.Leader % 3]);
        TaskCompletionSource compacted = new(), refused = new();
        (near.ProbesWaitFor, far.EventsWaitFor) = (compacted.Task, refused.Task);
        foreach (var link in _links.Where(link => link != near)) link.RoundTrip = Far;
        await using var watch = _client.WatchAsync(KvRange.Single(Key), new KvWatchOptions { FromRevision = first })
            .GetAsyncEnumerator();
        var next = watch.MoveNextAsync();

        await Patiently.UntilAsync(() => far.WatchResponses > 0, "the leader has accepted the watch");
        await _client.CompactAsync(last, Key);
        compacted.SetResult();
        await Patiently.UntilAsync(async () =>
        {
            // The watch moves to the near node only after that node has answered a probe in time and was up to date.
            await _client.Dispatcher.Nearest.ProbeAsync(Group, TimeSpan.Zero);
            return near.WatchResponses > 0;
        }, "the near node has responded");
        refused.SetResult();

        Assert.True(await next);
        Assert.Equal(first, watch.Current.Events[0].Revision);
    }

    [Fact]
    public async Task A_watch_does_not_return_at_once_to_the_replica_that_sent_it_nothing()
    {
        // The watch tries the leader first. The leader is the second nearest node, so simply trying the nodes in order
        // of distance would send the second attempt to the leader too.
        var frozen = _links[Group.Leader - 1];
        (frozen.RoundTrip, _links[Group.Leader % 3].RoundTrip) = (Middle, Far);
        frozen.WatchesWaitFor = new TaskCompletionSource().Task;
        foreach (var link in _links) link.IsLagging = true;
        await using var watch = _client.WatchAsync(KvRange.Single(Key),
            new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }).GetAsyncEnumerator();

        Assert.True(await watch.MoveNextAsync());

        Assert.Equal(1, frozen.WatchStreams);
    }

    [Fact]
    public async Task A_read_replica_serves_reads_and_watches()
    {
        (_links[0].RoundTrip, _links[1].RoundTrip) = (Far, Far);
        await Patiently.UntilAsync(async () => (await _client.Cluster.MapAsync()).Nodes.All(node => node.Region != ""),
            "every node has published its region");
        await _client.Keyspaces.PlaceAsync("default",
            new KvPlacement { LeaderRegions = ["r1"], Replicas = 1, ReadRegions = ["r3"] });
        // Only a latency probe makes the client fetch the new cluster map, which lists the read replica.
        await Patiently.UntilAsync(async () =>
        {
            await _client.Dispatcher.Nearest.ProbeAsync(Group, TimeSpan.Zero);
            return Group is { Replicas: [1], Learners: [3] };
        }, "the client knows the read replica");
        await UntilReadsGoToAsync(2, KvConsistency.Follower);

        await using var watch = _client.WatchAsync(KvRange.Single(Key),
            new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        await _client.PutAsync(Key, "1");
        while (watch.Current.Events.Count == 0) Assert.True(await watch.MoveNextAsync());
        Assert.Equal([0, 0, 1], _links.Select(link => link.WatchStreams));

        await _nodes.EndAsync(1);
        var stale = await _client.GetAsync(Key, new KvReadOptions { Consistency = KvConsistency.Stale });
        Assert.Equal(watch.Current.Events[0].Entry, stale);
    }

    private Task UntilReadsGoToAsync(int link, KvConsistency consistency = KvConsistency.Stale) =>
        Patiently.UntilAsync(async () =>
        {
            await _client.Dispatcher.Nearest.ProbeAsync(Group, TimeSpan.Zero);
            var (there, anywhere) = (_links[link].Gets, _links.Sum(each => each.Gets));
            await _client.GetAsync(Key, new KvReadOptions
            {
                Consistency = consistency,
                MaxStaleness = consistency == KvConsistency.Bounded ? TimeSpan.FromSeconds(5) : default,
            });
            return _links[link].Gets == there + 1 && _links.Sum(each => each.Gets) == anywhere + 1;
        }, $"a read goes straight to node {link + 1}");
}
