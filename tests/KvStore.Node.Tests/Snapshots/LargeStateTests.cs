using Google.Protobuf;
using KvStore.Node.Memory;
using KvStore.Node.Tests.HandOffs;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Snapshots;

/// <summary>The state of a group can be larger than a frame.</summary>
public sealed class LargeStateTests : IDisposable
{
    private readonly MovingCluster _cluster = new(VirtualCluster.Started(1, configure: options => options with
    {
        DataGroups = 2, CheckpointLogBytes = 1 << 20, FollowerLagBytesMax = 1000, SessionBytesMax = 80 << 20,
    }));

    private VirtualCluster World => _cluster.World;

    private GroupId Group => World.RangeOf("a").Group;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_state_above_the_frame_limit_is_sent_in_pieces()
    {
        var follower = FillWithoutFollower(mebibytes: 65);

        follower.Start();

        World.RunUntil(() => World.StatusOf(follower, Group).Sessions == 65, MovingCluster.Enough);
        World.WaitUntilConverged(Group);
    }

    [Fact]
    public void A_state_in_pieces_survives_lost_chunks_a_restart_and_a_move()
    {
        var follower = FillWithoutFollower(mebibytes: 2);
        var (session, pieces, largest) = (World.OpenSession(Group), 0, 0);
        var (sessionGroup, stored) = (Group, World.Run(_cluster.SendAsync("a", Mismatch(), (session, Group))));
        World.Network.Filter = (_, _, frame) =>
        {
            if (frame.Chunks is not [var chunk] || chunk.GroupId != Group.Value) return true;
            if (chunk.Records.Count == 0) largest = Math.Max(largest, chunk.CalculateSize());
            return ++pieces % 5 != 0;
        };

        follower.Start();
        World.RunUntil(() => World.StatusOf(follower, Group).Sessions == 3, MovingCluster.Enough);
        World.Network.Filter = null;
        follower.Crash();
        follower.Start();
        World.WaitUntilReady();
        _cluster.Lead(Group, (int)follower.Id.Value - 1);
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("a")));
        World.Put("a", "changed");

        Assert.InRange(largest, 1, 300 << 10);
        var repeated = World.Run(_cluster.SendAsync("a", Mismatch(), (session, sessionGroup)));
        Assert.True(repeated.Current!.Value.Value.Span.SequenceEqual(stored.Current!.Value.Value.Span));
    }

    [Fact]
    public void A_large_state_is_received_beyond_the_nearly_full_level_and_released_before_records_are_read()
    {
        var follower = FillWithoutFollower(mebibytes: 9);
        var (lastPiece, acknowledged, refusals) = (0UL, 0UL, 0);
        World.Network.Sent = (_, _, frame) =>
        {
            foreach (var each in frame.Acknowledgements.Where(each => each.GroupId == Group.Value))
            {
                (acknowledged, follower.Node.Memory.Level) = (each.Number, MemoryLevel.NearlyFull);
                if (each is { Failed: true, Held: false }) refusals++;
            }
            foreach (var chunk in frame.Chunks.Where(chunk => chunk.GroupId == Group.Value))
                if (!chunk.StatePiece.IsEmpty) lastPiece = chunk.Number;
                else Assert.InRange(acknowledged, lastPiece + 1, ulong.MaxValue);
        };

        follower.Start();

        World.RunUntil(() => World.StatusOf(follower, Group).Sessions == 9, MovingCluster.Enough);
        Assert.Equal(0, refusals);
    }

    [Fact]
    public void A_node_that_holds_a_large_state_receives_other_snapshots_beyond_the_nearly_full_level()
    {
        var follower = FillWithoutFollower(mebibytes: 2);
        follower.Start();
        (follower.Node.Memory.Level, follower.Node.Memory.StateBytes) = (MemoryLevel.NearlyFull, 8 << 20);

        World.RunUntil(() => World.StatusOf(follower, Group).Sessions == 2, MovingCluster.Enough);

        Assert.Equal(MemoryLevel.NearlyFull, follower.Node.Memory.Level);
    }

    private static Command Mismatch() => new()
    {
        CompareAndSwap = new() { Key = ByteString.CopyFromUtf8("a"), NewValue = ByteString.Empty }, Sequence = 1,
    };

    /// <summary>
    /// Stops a follower, and then grows the group's state by the given number of mebibytes. Each mebibyte is a client
    /// session that stores the result of a failed compare-and-swap, including the key's 1 MiB value.
    /// </summary>
    /// <returns>A stopped follower that needs a snapshot.</returns>
    private VirtualNode FillWithoutFollower(int mebibytes)
    {
        var leader = World.WaitForLeaderOf(Group);
        var follower = World.Nodes.First(node => node != leader);
        var last = World.StatusOf(follower, Group).Last;
        follower.Crash();
        for (var i = 0; i < 3; i++) World.PutUntilAcknowledged("a", new string('x', 1 << 20));
        World.RunUntil(() => World.StatusOf(leader, Group).First > last.Next, MovingCluster.Enough);
        for (var i = 0; i < mebibytes; i++)
            World.Run(_cluster.SendAsync("a", Mismatch(), (World.OpenSession(Group), Group)));
        return follower;
    }
}
