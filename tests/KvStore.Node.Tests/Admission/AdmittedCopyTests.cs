using KvStore.Node.Tests.Cluster;
using KvStore.Node.Tests.HandOffs;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Admission;

/// <summary>Background data copies are throttled while client writes are slow, but they still finish.</summary>
public sealed class AdmittedCopyTests : IDisposable
{
    /// <summary>The data is 16 MiB in total, which takes 0.73 s to copy at the lowest rate.</summary>
    private const int Keys = 128, ValueBytes = 128 << 10;

    private readonly MovingCluster _cluster = new(seed: 1);

    public AdmittedCopyTests()
    {
        for (var i = 0; i < Keys; i++) World.Put($"a{i}", new string('x', ValueBytes));
    }

    public static TheoryData<bool, double, double> Durations => new() { { false, 0, 0.6 }, { true, 0.7, 3 } };

    private VirtualCluster World => _cluster.World;

    public void Dispose() => _cluster.Dispose();

    [Theory, MemberData(nameof(Durations))]
    public void A_range_moves_at_the_admitted_rate(bool hasSlowWrites, double secondsMin, double secondsMax)
    {
        if (hasSlowWrites) SlowWrites.Report(World);
        var began = World.Clock.Now;
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("a")));
        Assert.InRange((World.Clock.Now - began).TotalSeconds, secondsMin, secondsMax);
    }

    [Fact]
    public void A_range_move_on_short_links_sends_a_chunk_while_the_previous_one_is_stored()
    {
        var target = World.WaitForLeaderOf(_cluster.OtherGroup("a"));
        Assert.NotSame(target, World.WaitForLeaderOf(World.RangeOf("a").Group));
        var (unanswered, unansweredMax) = (new HashSet<ulong>(), 0);
        World.Network.Sent = (_, _, frame) =>
        {
            unanswered.ExceptWith(frame.Replies.Select(reply => reply.CallId));
            unanswered.UnionWith(frame.Calls.Where(call => call.Command?.HandOffStep?.Stage is not null)
                .Select(call => call.CallId));
            unansweredMax = Math.Max(unansweredMax, unanswered.Count);
        };
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("a")));
        Assert.True(unansweredMax > 1);
    }

    [Theory, MemberData(nameof(Durations))]
    public void A_replica_is_copied_at_the_admitted_rate(bool hasSlowWrites, double secondsMin, double secondsMax)
    {
        var group = World.RangeOf("a").Group;
        var follower = World.Nodes.First(node => node != World.WaitForLeaderOf(group));
        var old = World.Map.Find(group)!.Replicas.Single(replica => replica.Node == follower.Id).Id;
        if (hasSlowWrites) SlowWrites.Report(World);
        var began = World.Clock.Now;
        MemberTests.Change(World, new() { ReseedReplica = new() { GroupId = group.Value, ReplicaId = old.Value } });
        World.RunUntil(() => follower.Node.Status().Replicas.Any(
            replica => replica.Group == group && replica.Replica != old && replica.Keys == Keys), MovingCluster.Enough);
        Assert.InRange((World.Clock.Now - began).TotalSeconds, secondsMin, secondsMax);
    }
}
