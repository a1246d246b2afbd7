using KvStore.Node.Admission;
using KvStore.Node.Tests.Cluster;
using KvStore.Node.Tests.HandOffs;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Admission;

public sealed class BackgroundRateLimitTests : IDisposable
{
    private const int Mebibyte = 1 << 20, Keys = 32;
    private static readonly string Value = new('x', 64 << 10);
    private readonly Lazy<MovingCluster> _cluster = new(() => new MovingCluster(seed: 1));

    private MovingCluster Cluster => _cluster.Value;
    private VirtualCluster World => Cluster.World;

    public void Dispose()
    {
        if (_cluster.IsValueCreated) Cluster.Dispose();
    }

    [Fact]
    public void Transfers_share_the_limit_equally_and_leave_what_they_do_not_use_to_others()
    {
        var limit = new BackgroundRateLimit { BytesPerSecond = Mebibyte };
        var (large, small, slow) = (new TransferShare(limit), new TransferShare(limit), new TransferShare(limit));
        var (now, largeBytes, smallBytes) = (default(MonotonicTime), 0.0, 0.0);
        for (var step = 0; step < 10_000; step++, now += TimeSpan.FromMilliseconds(10))
        {
            for (; large.Delay(now) == TimeSpan.Zero; largeBytes += Mebibyte) large.Charge(Mebibyte, now);
            for (; small.Delay(now) == TimeSpan.Zero; smallBytes += 1024) small.Charge(1024, now);
            Assert.Equal(TimeSpan.Zero, slow.Delay(now));
            slow.Charge(Mebibyte / 1000, now);
        }
        Assert.InRange(largeBytes / Mebibyte, 44, 46);
        Assert.InRange(smallBytes / Mebibyte, 44, 46);
    }

    [Fact]
    public void A_move_and_a_copy_share_the_limit()
    {
        Fill(Mebibyte);
        var began = World.Clock.Now;
        Reseed();
        var move = Cluster.Begin("a");
        Assert.Equal(HandOffPhase.Committed, Cluster.End(move));
        Assert.InRange((World.Clock.Now - began).TotalSeconds, 3, 5);
    }

    [Fact]
    public void Removing_the_limit_releases_a_running_move()
    {
        Fill(bytesPerSecond: 1024);
        var move = Cluster.Begin("a");
        World.RunFor(TimeSpan.FromSeconds(40));
        Assert.Equal(HandOffPhase.Copying, World.Map.FindHandOff(move.Id)!.Phase);
        SetLimit(0);
        var began = World.Clock.Now;
        Assert.Equal(HandOffPhase.Committed, Cluster.End(move));
        Assert.InRange((World.Clock.Now - began).TotalSeconds, 0, 1);
    }

    [Fact]
    public void A_move_beside_faster_writers_neither_throttles_them_nor_leaves_a_backlog_for_the_write_pause()
    {
        Fill(Mebibyte / 2);
        var (move, source) = (Cluster.Begin("a"), World.WaitForLeaderOf(World.RangeOf("a").Group));
        for (var i = 0; World.Map.FindHandOff(move.Id)!.Phase == HandOffPhase.Copying; i++)
        {
            Assert.InRange(i, 0, 400);
            var began = World.Clock.Now;
            World.Run(Cluster.SendAsync("a", VirtualBatch.Put($"a{i % Keys}", Value)));
            Assert.InRange((World.Clock.Now - began).TotalMilliseconds, 0, 100);
            World.RunFor(TimeSpan.FromMilliseconds(50));
        }
        Assert.Equal(HandOffPhase.Committed, Cluster.End(move));
        Assert.Equal(1, source.Node.HandOffs.Counts.Committed);
        Assert.InRange(source.Node.HandOffs.Counts.Pauses.Sum.TotalMilliseconds, 0, 100);
    }

    [Fact]
    public void A_copy_finishes_beside_faster_writers()
    {
        Fill(Mebibyte / 2);
        var (began, isCopied) = (World.Clock.Now, Reseed());
        for (var i = 0; !isCopied(); i++)
        {
            Assert.InRange(i, 0, 400);
            World.Put($"a{i % Keys}", Value);
            World.RunFor(TimeSpan.FromMilliseconds(50));
        }
        Assert.InRange((World.Clock.Now - began).TotalSeconds, 3.5, 12);
    }

    /// <summary>Writes 2 MiB to one range, and then sets the background rate limit on every node.</summary>
    private void Fill(long bytesPerSecond)
    {
        for (var i = 0; i < Keys; i++) World.Put($"a{i}", Value);
        SetLimit(bytesPerSecond);
    }

    private void SetLimit(long bytesPerSecond)
    {
        foreach (var node in World.Nodes) node.Node.Admission.Limit.BytesPerSecond = bytesPerSecond;
    }

    /// <summary>
    /// Starts to rebuild a follower of the range, and returns a function that checks whether the follower has the keys.
    /// </summary>
    private Func<bool> Reseed()
    {
        var group = World.RangeOf("a").Group;
        var follower = World.Nodes.First(node => node != World.WaitForLeaderOf(group));
        var old = World.Map.Find(group)!.Replicas.Single(replica => replica.Node == follower.Id).Id;
        MemberTests.Change(World, new() { ReseedReplica = new() { GroupId = group.Value, ReplicaId = old.Value } });
        return () => follower.Node.Status().Replicas.Any(
            replica => replica.Group == group && replica.Replica != old && replica.Keys == Keys);
    }
}
