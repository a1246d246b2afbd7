using KvStore.Node.Tests.HandOffs;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Writes that arrive together stay in one batch, regardless of their ranges and groups.</summary>
public sealed class BatchingTests : IDisposable
{
    private static readonly string[] Keys = ["b", "j", "p", "v", "vv"];

    private readonly MovingCluster _cluster = new(seed: 1);
    private readonly CountingBuffer _responses = new();

    /// <summary>
    /// Makes the first node the leader of all groups. The key "vv" is split off into its own range, which moves into
    /// the group of the key "b".
    /// </summary>
    public BatchingTests()
    {
        _cluster.End(_cluster.Begin("v", splitKey: "vv", _cluster.RangeOf("b").Group));
        _cluster.AssertOneOwner();
        foreach (var group in World.Map.Groups) _cluster.Lead(group.Id, 0);
        foreach (var key in Keys) World.PutUntilAcknowledged(key, "0");
        World.RunFor(TimeSpan.FromSeconds(1));
    }

    private VirtualCluster World => _cluster.World;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Puts_to_all_ranges_take_one_entry_per_group_one_frame_per_peer_and_one_response()
    {
        var ranges = Keys.Select(_cluster.RangeOf).ToList();
        Assert.Equal((5, 4), (ranges.DistinctBy(r => r.Id).Count(), ranges.DistinctBy(r => r.Group).Count()));
        List<(ulong To, int Entries)> appends = [];
        List<(ulong From, int Groups)> acknowledgements = [];
        World.Network.Sent = (from, to, frame) =>
        {
            if (frame.Messages.Sum(message => message.Entries.Count) is > 0 and var entries)
                appends.Add((to.Value, entries));
            if (frame.Messages.Count(IsAcknowledgement) is > 0 and var groups)
                acknowledgements.Add((from.Value, groups));
        };

        foreach (var key in Keys) Propose(key, VirtualBatch.Put(key, "1"));
        World.RunUntil(() => _responses.Sent.Sum() == Keys.Length && acknowledgements.Count >= 2, MovingCluster.Enough);

        Assert.Equal([(2UL, 4), (3UL, 4)], appends.Order());
        Assert.Equal([(2UL, 4), (3UL, 4)], acknowledgements.Order());
        Assert.Equal([Keys.Length], _responses.Sent);
    }

    [Fact]
    public void The_results_of_puts_do_not_wait_for_an_entry_that_may_read_the_disk()
    {
        Propose("b", VirtualBatch.Put("b", "1"));
        Propose("j", VirtualBatch.Put("j", "1"));
        Propose("p", VirtualBatch.Increment("p/counter", sequence: 0));
        Propose("v", VirtualBatch.Put("v", "1"));
        World.RunUntil(() => _responses.Sent.Sum() == 4, MovingCluster.Enough);

        // The three responses hold the results of the puts before the increment, of the increment, and of the later
        // puts.
        Assert.Equal([1, 1, 2], _responses.Sent.Order());
    }

    [Fact]
    public void The_keys_of_all_ranges_of_an_entry_are_prefetched_together()
    {
        var before = KeysPrefetched();
        foreach (var key in new[] { "b", "vv", "b" }) Propose(key, VirtualBatch.Put(key, "1"));
        World.RunUntil(() => _responses.Sent.Sum() == 3, MovingCluster.Enough);

        Assert.Equal([2, 1], KeysPrefetched().Zip(before, (now, earlier) => now - earlier));

        long[] KeysPrefetched() => [KeysPrefetchedIn(_cluster.RangeOf("b")), KeysPrefetchedIn(_cluster.RangeOf("vv"))];

        long KeysPrefetchedIn(RangeDescriptor range) =>
            ((RangeStore)World.Nodes[0].Node.Reads.Applied(range.Group).Find(range.Id)!.Store).KeysTouched;
    }

    private static bool IsAcknowledgement(Peer.GroupMessage message) =>
        Node.Transport.FrameCodec.Decode(message).Kind == MessageKind.AppendEntriesResponse;

    private void Propose(string key, Command command) => World.Nodes[0].Node.Writes.Propose(
        new BufferedBatch(_responses)
        {
            Commands = VirtualBatch.Of(_cluster.RangeOf(key), World.SoonEnough, null, command).Commands,
            Deadline = World.SoonEnough,
        });

    private sealed class CountingBuffer : IResponseBuffer
    {
        public int Buffered { get; set; }

        /// <summary>The number of results in each response.</summary>
        public List<int> Sent { get; } = [];

        public void Flush()
        {
            if (Buffered > 0) Sent.Add(Buffered);
            Buffered = 0;
        }
    }

    private sealed class BufferedBatch(CountingBuffer buffer) : WriteBatch
    {
        public override void Applied(ReadOnlySpan<CommandResult> results) => BufferResults(results).Flush();

        public override void Failed(NodeError error) => Assert.Fail(error.Message);

        internal override IResponseBuffer BufferResults(ReadOnlySpan<CommandResult> results)
        {
            foreach (var result in results)
                if (result.Status == CommandStatus.Ok) buffer.Buffered++;
            return buffer;
        }
    }
}
