using KvStore.Node.Calls;
using KvStore.Node.Locks;
using KvStore.Node.Watches;
using KvStore.Raft;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.HandOffs.MovingCluster;

namespace KvStore.Node.Tests.Watches;

/// <summary>
/// Tests that callers who wait for changes on a follower are notified when that follower stops applying log entries.
/// </summary>
public sealed class LaggingReplicaTests : IDisposable
{
    private static readonly TimeSpan DetectionMax = TimeSpan.FromSeconds(10);

    private readonly VirtualCluster _cluster = VirtualCluster.Started(1,
        configure: options => options with { RecoveryPointInterval = TimeSpan.FromSeconds(2) });

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("wal")]
    [InlineData("apply")]
    [InlineData("loop")]
    public void A_watch_reports_no_progress_and_ends_when_a_worker_hangs(string worker)
    {
        var group = _cluster.RangeOf("a").Group;
        var follower = FollowerOf(group);
        var watch = Watch(follower);

        follower.Workers.Stalled = worker;
        _cluster.Put("a", "missed");
        _cluster.RunFor(DetectionMax);

        watch.Take(int.MaxValue);
        Assert.Equal((0, NodeErrorCode.Unavailable), (watch.Bookmarks, watch.End?.Code));
        Assert.False(Follows());
        follower.Workers.Stalled = null;
        _cluster.RunUntil(Follows, Enough);

        bool Follows() => follower.Node.Follows(group);
    }

    [Fact]
    public void A_watch_outlasts_a_pause_of_its_process()
    {
        var follower = FollowerOf(_cluster.RangeOf("a").Group);
        var watch = Watch(follower);

        follower.Freeze(DetectionMax);
        _cluster.Put("a", "1");
        _cluster.RunUntil(() => watch.Take(int.MaxValue) > 0 && (watch.Bookmarks > 2 || watch.End is not null), Enough);

        Assert.Null(watch.End);
        Assert.Single(watch.Told);
    }

    [Fact]
    public void A_lock_wait_fails_and_an_election_observer_is_woken_when_the_disk_hangs()
    {
        var home = _cluster.Nodes[0].Node.Locks.HomeOf("lock")!.Value;
        var follower = FollowerOf(home);
        _cluster.Run(AcquireAsync());
        var waiting = AcquireAsync();
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        var isWoken = false;
        using var observer = follower.Node.Locks.Watch("lock", () => isWoken = true);

        follower.Workers.Stalled = "wal";
        Grant(home);
        _cluster.RunUntil(() => waiting.IsCompleted && isWoken, DetectionMax);

        Assert.True(_cluster.Run(waiting) is { Code: NodeErrorCode.Unavailable, OutcomeUnknown: true });
        Assert.Throws<NodeException>(
            () => _cluster.Run(follower.Node.Locks.DescribeAsync("lock", 0, CancellationToken.None)));

        Task<NodeError?> AcquireAsync()
        {
            var done = new TaskCompletionSource<NodeError?>();
            follower.Node.Locks.Acquire(new LockAcquisition("lock", Grant(home)), _cluster.SoonEnough,
                (_, error) => done.SetResult(error));
            return done.Task;
        }
    }

    private VirtualNode FollowerOf(GroupId group) =>
        _cluster.Nodes.Except([_cluster.WaitForLeaderOf(group)]).First();

    private TestWatch Watch(VirtualNode node)
    {
        var query = new WatchQuery(RouteOf(_cluster.RangeOf("a")), "a"u8.ToArray(), "b"u8.ToArray(), null);
        var watch = new TestWatch(query);
        watch.Watch = _cluster.Run(node.Node.Watches.OpenAsync(query, watch, CancellationToken.None));
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        return watch;
    }

    private LeaseId Grant(GroupId group)
    {
        var done = new TaskCompletionSource<LeaseId>();
        _cluster.WaitForLeaderOf(group).Node.Writes.Propose(group,
            new GroupCommand { GrantLease = new() { TimeToLiveUs = 600_000_000 } }, _cluster.SoonEnough,
            CallRetry.UntilAnswered, (_, result, _) => done.SetResult(new LeaseId((ulong)result.Number)));
        return _cluster.Run(done.Task);
    }
}
