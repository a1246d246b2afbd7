using System.Text;
using KvStore.Node.Tests.HandOffs;
using KvStore.Raft;

namespace KvStore.Node.Tests.Regions;

/// <summary>
/// Three nodes in three regions, in virtual time. The first node leads every group. It is 60 ms from the second node,
/// which completes its quorum, and 80 ms from the third.
/// </summary>
internal sealed class DistantCluster : MovingCluster
{
    public static readonly TimeSpan ToQuorum = TimeSpan.FromMilliseconds(60), ToFar = TimeSpan.FromMilliseconds(80);

    public DistantCluster(Func<NodeOptions, NodeOptions>? configure = null, long bytesPerSecond = 0)
        : base(new VirtualCluster(seed: 1)
        {
            // Nodes that share one machine do not balance their leaders, so the first node keeps leading every group.
            Configure = options => VirtualCluster.OnOneMachine(configure?.Invoke(options) ?? options),
        })
    {
        var layout = new RegionLayout(["eu", "us", "ap"], ToFar) { BytesPerSecond = bytesPerSecond };
        layout.SetRoundTrip("eu", "us", ToQuorum);
        World.Network.Regions = layout;
        foreach (var node in World.Nodes) node.Start();
        World.WaitUntilReady();
        World.RunUntil(() => World.Nodes.All(node => node.Node.RoundTrips.Peers.Count == 2), Enough);
        Assert.All(World.Map.Groups, group => Assert.True(Leader.Node.Leads(group.Id)));
    }

    public VirtualNode Leader => World.Nodes[0];

    public VirtualNode Far => World.Nodes[2];

    public Task PutAsync(string key, string value = "value") =>
        World.Propose(Leader, RangeOf(key), TestBatch.Put(key, value));

    public Task<GetAnswer> GetAsync(string key, ReadConsistency consistency, VirtualNode at) => at.Node.Reads.GetAsync(
        new GetQuery(RouteOf(RangeOf(key)), Encoding.UTF8.GetBytes(key), consistency, TimeSpan.FromSeconds(5), null),
        CancellationToken.None).AsTask();

    public async Task<TimeSpan> TimeAsync(Func<Task> operation)
    {
        var began = World.Clock.Now;
        await operation();
        return World.Clock.Now - began;
    }

    public GroupId GroupOf(string key) => RangeOf(key).Group;
}
