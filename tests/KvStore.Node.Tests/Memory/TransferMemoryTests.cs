using Google.Protobuf;
using KvStore.Node.Memory;
using KvStore.Node.Tests.Cluster;
using KvStore.Node.Tests.HandOffs;
using KvStore.Raft;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Memory;

/// <summary>Snapshots and merges need memory for each key, in addition to the index.</summary>
public sealed class TransferMemoryTests
{
    [Theory]
    [InlineData("neither", false)]
    [InlineData("sender", true)]
    [InlineData("receiver", true)]
    public void Snapshots_take_turns_on_a_node_that_is_short_of_memory(string shortNode, bool takeTurns)
    {
        using var cluster = new MovingCluster(seed: 1, copyBytesPerSecond: 1 << 20);
        var world = cluster.World;
        var ranges = ((string[])["a", "h", "p", "z"]).DistinctBy(key => world.RangeOf(key).Group).Take(2).ToList();
        var (sender, receiver) = (world.Nodes[0], world.Nodes[1]);
        foreach (var key in ranges)
        {
            for (var i = 0; i < 16; i++) world.Put($"{key}{i}", new string('x', 128 << 10));
            cluster.Lead(world.RangeOf(key).Group, node: 0);
        }
        if (shortNode == "sender") sender.Node.Memory.FreeBytes = 100;
        // The receiver has room for one of the snapshots.
        if (shortNode == "receiver") receiver.Node.Memory.FreeBytes = 1100 << 10;
        var (acknowledged, refusals) = (new List<ulong>(), 0);
        world.Network.Sent = (_, _, frame) =>
        {
            acknowledged.AddRange(frame.Acknowledgements.Where(each => each.Number > 0).Select(each => each.GroupId));
            refusals += frame.Acknowledgements.Count(each => each is { Failed: true, Held: false });
        };

        var old = ranges.Select(key => world.Map.Find(world.RangeOf(key).Group)!)
            .ToDictionary(group => group.Id, group => group.Replicas.Single(each => each.Node == receiver.Id).Id);
        foreach (var (group, replica) in old)
            MemberTests.Change(world,
                new() { ReseedReplica = new() { GroupId = group.Value, ReplicaId = replica.Value } });
        world.RunUntil(() => receiver.Node.Status().Replicas.Count(each =>
            old.TryGetValue(each.Group, out var replica) && each.Replica != replica && each.Keys == 16) == 2,
            MovingCluster.Enough);

        Assert.Equal(takeTurns, acknowledged.Zip(acknowledged.Skip(1)).Count(pair => pair.First != pair.Second) == 1);
        Assert.Equal(0, refusals);
    }

    [Theory]
    [InlineData(0.5, 0.3, true, 0)]
    [InlineData(0.89, 0.05, true, 1)]
    [InlineData(0.92, 0, false, 1)]
    public void A_copy_of_the_state_may_use_the_margin_of_a_full_node(double live, double garbage, bool fits,
        int collections)
    {
        var gauge = new DrivenGauge { Live = live, Garbage = garbage };
        var memory = new MemoryPressure(new NodeId(1)) { Gauge = gauge };

        Assert.Equal(fits, memory.HasRoomToCopy(gauge.LimitBytes / 16));
        Assert.Equal(collections, gauge.Collections);
    }

    [Fact]
    public void The_buffer_of_a_huge_entry_is_not_kept()
    {
        var (writer, commands) = (new EntryPayloadWriter(), new byte[9 << 20]);
        writer.Add(commands);
        writer.Begin(0);
        var before = GC.GetAllocatedBytesForCurrentThread();

        writer.Add(commands);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, commands.Length, long.MaxValue);
    }

    [Fact]
    public void A_merge_is_aborted_while_a_replica_has_too_little_memory_for_its_keys()
    {
        using var cluster = new MovingCluster(seed: 1);
        var world = cluster.World;
        var (range, leader) = (world.RangeOf("a"), world.WaitForLeaderOf(world.RangeOf("a").Group));
        var puts = Enumerable.Range(0, 10_000).Select(i => new Put { Key = ByteString.CopyFromUtf8($"a{i}") });
        world.Run(world.Propose(leader, range, new Command { Load = new() { Puts = { puts } } }));
        if (world.RangeOf("h").Group != range.Group) cluster.End(cluster.Begin("h", target: range.Group));
        var follower = world.Nodes.First(node => node != leader);

        foreach (var (freeBytes, outcome) in ((long, HandOffPhase)[])
            [(4 << 20, HandOffPhase.Aborted), (6 << 20, HandOffPhase.Committed)])
        {
            follower.Node.Memory.FreeBytes = freeBytes;
            world.RunFor(TimeSpan.FromSeconds(1));
            Assert.Equal(outcome, cluster.End(cluster.BeginMerge("a", "h")));
        }
    }
}
