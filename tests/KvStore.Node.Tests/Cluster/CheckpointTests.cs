using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

public class CheckpointTests
{
    private static VirtualCluster StartedSmall(ulong seed)
    {
        var cluster = new VirtualCluster(seed);
        foreach (var node in cluster.Nodes)
        {
            node.Configure = options => options with { CheckpointLogBytes = 8 << 10, FollowerLagBytesMax = 32 << 10 };
            node.Start();
        }
        cluster.WaitUntilReady();
        return cluster;
    }

    private static void Fill(VirtualCluster cluster, int keys, int bytes, string mark)
    {
        var range = cluster.RangeOf("a");
        var leader = cluster.WaitForLeaderOf(range.Group);
        for (var i = 0; i < keys; i += 10)
        {
            var puts =
                Enumerable.Range(i, 10).Select(k => TestBatch.Put($"a{k}", mark + new string('x', bytes))).ToArray();
            cluster.Run(cluster.Propose(leader, range, puts));
        }
    }

    [Fact]
    public void The_log_is_compacted_behind_a_checkpoint_and_a_restart_goes_on_from_it()
    {
        using var cluster = StartedSmall(1);
        var group = cluster.RangeOf("a").Group;
        Fill(cluster, 100, 1000, "one");
        cluster.RunUntil(() => cluster.Nodes.All(node => cluster.StatusOf(node, group).First > new LogIndex(5)),
            TimeSpan.FromSeconds(10));
        Fill(cluster, 50, 1000, "two");
        foreach (var node in cluster.Nodes) node.Crash();
        foreach (var node in cluster.Nodes) node.Start();
        Assert.All(cluster.Nodes, node => Assert.True(cluster.StatusOf(node, group).First > new LogIndex(5)));
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(group);
        for (var i = 0; i < 100;
             i++)
            Assert.StartsWith(i < 50 ? "two" : "one", cluster.Get($"a{i}"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_follower_that_is_far_behind_gets_a_snapshot()
    {
        using var cluster = StartedSmall(2);
        var group = cluster.RangeOf("a").Group;
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        Fill(cluster, 10, 10, "zero");
        follower.Crash();
        Fill(cluster, 300, 4000, "one");
        var chunks = 0;
        cluster.Network.Filter = (_, _, frame) =>
        {
            chunks += frame.Chunks.Count;
            return true;
        };
        follower.Start();
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(group);
        Assert.True(chunks > 3);
        for (var i = 0; i < 300;
             i++)
            Assert.StartsWith("one", cluster.Get($"a{i}", ReadConsistency.Stale, follower), StringComparison.Ordinal);
        Fill(cluster, 10, 10, "two");
        cluster.WaitUntilConverged(group);
        follower.Crash();
        follower.Start();
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(group);
        for (var i = 0; i < 300;
             i++)
            Assert.StartsWith(i < 10 ? "two" : "one", cluster.Get($"a{i}", ReadConsistency.Stale, follower),
                StringComparison.Ordinal);
    }

    [Fact]
    public void The_memory_of_a_store_that_a_snapshot_replaces_is_given_back()
    {
        using var cluster = StartedSmall(2);
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(cluster.RangeOf("a").Group));
        follower.Crash();
        Fill(cluster, 300, 4000, "one");
        ReplacedStores? stores = null;
        follower.RecordStores = inner => stores = new ReplacedStores(inner);
        follower.Start();
        cluster.WaitUntilReady();
        Assert.Equal(1, stores!.ReplacedCount);
    }

    private sealed class ReplacedStores(IRecordStoreFactory inner) : IRecordStoreFactory
    {
        public int ReplacedCount { get; private set; }

        public IRecordStore Open(string directory) => inner.Open(directory);

        public void Replaced() => ReplacedCount++;
    }

    [Fact]
    public void A_snapshot_arrives_whole_though_chunks_are_lost_and_damaged()
    {
        using var cluster = StartedSmall(3);
        var group = cluster.RangeOf("a").Group;
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        follower.Crash();
        Fill(cluster, 300, 4000, "one");
        var (lost, corrupt) = (0, 0);
        cluster.Network.Filter = (_, _, frame) =>
        {
            if (frame.Chunks.Count + frame.Acknowledgements.Count == 0) return true;
            if (lost == 0 || cluster.Random.Chance(20)) return ++lost < 0;
            if (frame.Chunks.Count > 0 && frame.Chunks[0].Records.Count > 0
                && (corrupt == 0 || cluster.Random.Chance(20)))
            {
                corrupt++;
                frame.Chunks[0].Records[0].Revision ^= 1;
            }
            return true;
        };
        follower.Start();
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(group);
        Assert.True(lost > 0 && corrupt > 0);
        for (var i = 0; i < 300;
             i++)
            Assert.StartsWith("one", cluster.Get($"a{i}", ReadConsistency.Stale, follower), StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_sends_two_snapshots_at_a_time()
    {
        using var cluster = VirtualCluster.Started(1, configure: options => VirtualCluster.OnOneMachine(options) with
        {
            DataGroups = 4, CheckpointLogBytes = 8 << 10, FollowerLagBytesMax = 32 << 10,
        });
        cluster.Nodes[2].Crash();
        for (var i = 0; i < 80; i++) cluster.Put($"{"bjpv"[i % 4]}{i}", new string('x', 8 << 10));
        HashSet<ulong> sent = [];
        cluster.Network.Sent = (_, _, frame) => sent.UnionWith(frame.Chunks.Select(chunk => chunk.GroupId));
        cluster.Network.Filter = (_, _, frame) => frame.Chunks.Count == 0;
        cluster.Nodes[2].Start();
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.Equal(2, sent.Count);
        cluster.Network.Filter = null;
        cluster.WaitUntilReady();
        Assert.Equal(4, sent.Count);
    }

    [Fact]
    public void A_leader_that_heard_nothing_of_an_installation_does_not_send_the_snapshot_for_ever()
    {
        using var cluster = StartedSmall(6);
        var group = cluster.RangeOf("a").Group;
        var leader = cluster.WaitForLeaderOf(group);
        var follower = cluster.Nodes.First(node => node != leader);
        follower.Crash();
        Fill(cluster, 100, 1000, "one");
        cluster.RunUntil(() => cluster.StatusOf(leader, group).First > new LogIndex(5), TimeSpan.FromSeconds(10));
        cluster.Network.Filter = (from, _, frame) =>
            from != follower.Id
                || (frame.Acknowledgements.All(answer => answer.Failed)
                    && frame.Messages.All(
                        message => message.GroupId != group.Value || message.Reject
                            || (MessageKind)message.Kind != MessageKind.AppendEntriesResponse));
        follower.Start();
        cluster.RunUntil(() => cluster.StatusOf(follower, group).Applied == cluster.StatusOf(leader, group).Applied,
            TimeSpan.FromSeconds(10));
        cluster.RunFor(TimeSpan.FromMilliseconds(100));
        var sent = 0;
        cluster.Network.Filter = (_, _, frame) =>
        {
            sent += frame.Chunks.Count(chunk => chunk.Number == 0);
            return true;
        };
        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.InRange(sent, 1, 3);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_snapshot_lives_as_long_as_its_receiver_takes_it_whoever_leads_and_whatever_breaks()
    {
        using var cluster = StartedSmall(8);
        var group = cluster.RangeOf("a").Group;
        var leader = cluster.WaitForLeaderOf(group);
        var follower = cluster.Nodes.First(node => node != leader);
        follower.Crash();
        Fill(cluster, 300, 12_000, "one");
        cluster.RunUntil(() => cluster.StatusOf(leader, group).First > new LogIndex(5), TimeSpan.FromSeconds(10));
        var begun = new List<ulong>();
        var answers = new List<string?>();
        cluster.Network.Sent = (_, _, frame) =>
        {
            foreach (var chunk in frame.Chunks.Where(
                chunk => chunk.GroupId == group.Value && chunk.State is not null && !begun.Contains(chunk.StreamId)))
                begun.Add(chunk.StreamId);
        };
        follower.Start();
        // Let snapshot chunks through only once every 7 seconds, so that the whole snapshot takes minutes.
        var last = cluster.Clock.Now;
        cluster.Network.Filter = (_, to, frame) =>
        {
            if (to != follower.Id || frame.Chunks.All(chunk => chunk.GroupId != group.Value)) return true;
            if (cluster.Clock.Now - last < TimeSpan.FromSeconds(7)) return false;
            last = cluster.Clock.Now;
            answers.Add(follower.Node.NotReadyReason);
            return true;
        };
        cluster.RunFor(TimeSpan.FromSeconds(40));
        cluster.Network.Isolate(follower.Id, cluster.Nodes.Select(node => node.Id).Where(id => id != follower.Id));
        cluster.RunFor(TimeSpan.FromSeconds(60));
        cluster.Network.Heal();
        leader.Node.TransferLeadership(group, cluster.Nodes.First(node => node != leader && node != follower).Id);
        cluster.RunUntil(() => cluster.StatusOf(follower, group).Applied >= cluster.StatusOf(leader, group).Applied,
            TimeSpan.FromMinutes(10));
        Assert.Contains(answers,
            answer => answer?.Contains("is receiving a snapshot: ", StringComparison.Ordinal) == true);
        Assert.InRange(begun.Count, 1, 2);
        for (var i = 0; i < 300;
             i++)
            Assert.StartsWith("one", cluster.Get($"a{i}", ReadConsistency.Stale, follower), StringComparison.Ordinal);
        Assert.Single(follower.Disk.List($"/data/{follower.Id}/groups/{group}"),
            name => name.StartsWith("store-", StringComparison.Ordinal));
    }

    [Fact]
    public void What_is_written_while_a_snapshot_travels_follows_in_the_same_stream()
    {
        using var cluster = new VirtualCluster(9)
        {
            // Keep so little Raft log and MVCC history that neither reaches back to the start of the snapshot stream.
            // The write-ahead log still has room for the entries that the follower needs after the stream.
            Configure = static options => options with
            {
                CheckpointLogBytes = 8 << 10, FollowerLagBytesMax = 32 << 10, HistoryRevisionsKept = 20,
            },
        };
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        var range = cluster.RangeOf("a");
        var leader = cluster.WaitForLeaderOf(range.Group);
        var follower = cluster.Nodes.First(node => node != leader);
        follower.Crash();
        Fill(cluster, 300, 4000, "one");
        cluster.RunUntil(() => cluster.StatusOf(leader, range.Group).First > new LogIndex(5), TimeSpan.FromSeconds(10));
        var streams = new HashSet<ulong>();
        var states = new List<LogIndex>();
        var logBegan = LogIndex.None;
        cluster.Network.Filter = (_, _, frame) =>
        {
            foreach (var chunk in frame.Chunks.Where(chunk => chunk.GroupId == range.Group.Value))
            {
                streams.Add(chunk.StreamId);
                if (chunk.State is { } state) states.Add(new LogIndex(state.AppliedIndex));
                if (chunk.Done) logBegan = cluster.StatusOf(leader, range.Group).First;
            }
            return true;
        };
        cluster.Network.Slow(leader.Id, follower.Id, TimeSpan.FromMilliseconds(300));
        follower.Start();
        for (var round = 0; round < 30; round++)
        {
            cluster.Run(
                cluster.Propose(cluster.WaitForLeaderOf(range.Group), range,
                    new Command { Delete = new Delete { Key = Google.Protobuf.ByteString.CopyFromUtf8($"a{round}") } },
                    TestBatch.Put($"a{round + 100}", "two" + new string('y', 6000))));
            Fill(cluster, 10, 6000, "three");
            cluster.RunFor(TimeSpan.FromMilliseconds(50));
        }
        cluster.Network.Slow(leader.Id, follower.Id, TimeSpan.Zero);
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(range.Group);
        AssertSame();
        Assert.Single(streams);
        Assert.True(states.Count > 1);
        Assert.True(logBegan > states[0].Next);
        follower.Crash();
        follower.Start();
        cluster.WaitUntilReady();
        AssertSame();

        void AssertSame()
        {
            for (var i = 0; i < 300;
                 i++)
                Assert.Equal(cluster.Get($"a{i}"), cluster.Get($"a{i}", ReadConsistency.Stale, follower));
        }
    }

    [Fact]
    public void Power_lost_anywhere_in_the_install_of_a_snapshot_does_no_harm()
    {
        using var cluster = StartedSmall(4);
        var group = cluster.RangeOf("a").Group;
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        for (var round = 0; round < 20; round++)
        {
            follower.Crash();
            Fill(cluster, 100, 1000, $"{round}");
            follower.Start();
            follower.Disk.StopAtOperation = follower.Disk.OperationCount + 1 + cluster.Random.Next(40);
            cluster.RunFor(TimeSpan.FromSeconds(3));
            follower.Crash();
            follower.Start();
            cluster.WaitUntilReady();
            cluster.WaitUntilConverged(group);
            for (var i = 0; i < 100;
                 i++)
                Assert.StartsWith($"{round}x", cluster.Get($"a{i}", ReadConsistency.Stale, follower),
                    StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_checkpoint_may_be_done_before_the_loop_knows_what_it_covers_was_applied()
    {
        using var cluster = new VirtualCluster(7, nodes: 1) { Observe = static _ => new CheckpointsAtOnce() };
        cluster.Nodes[0].Start();
        cluster.WaitUntilReady();
        for (var i = 0; i < 20; i++) cluster.Put("a", $"{i}");
        var group = cluster.RangeOf("a").Group;
        cluster.RunUntil(
            () => cluster.StatusOf(cluster.Nodes[0], group) is var status && status.First == status.Applied.Next,
            TimeSpan.FromSeconds(1));
        Assert.Equal("19", cluster.Get("a"));
    }

    /// <summary>
    /// Reports two completed checkpoints for each applied entry, within the worker iteration that applied the entry. A
    /// single checkpoint would not release the entry, because a replica retains its log from the second newest
    /// checkpoint on.
    /// </summary>
    private sealed class CheckpointsAtOnce : IReplicaObserver
    {
        public void Applied(GroupReplica replica, Entry entry, ulong hash)
        {
            for (var i = 0; i < 2; i++) replica.Loop.Post(LoopInput.Checkpointed(replica, entry.Index));
        }

        public void Started(GroupReplica replica, RaftInitialState start) { }
        public void Logged(GroupReplica replica, IReadOnlyList<Entry> entries) { }
        public void Reset(GroupReplica replica, LogIndex index, Term term) { }
        public void Switched(GroupReplica replica, LogIndex applied, ulong hash) { }
    }

    [Fact]
    public void History_is_compacted_by_age_and_by_number()
    {
        using var cluster = new VirtualCluster(5, nodes: 1);
        cluster.Nodes[0].Configure = options => options with
        {
            HistoryKept = TimeSpan.FromSeconds(60), HistoryRevisionsKept = 100,
        };
        cluster.Nodes[0].Start();
        cluster.WaitUntilReady();
        var range = cluster.RangeOf("a");
        ulong CompactRevision() => cluster.Nodes[0].Node.CompactRevisionOf(range.Id)!.Value.Value;
        for (var i = 0; i < 200; i++) cluster.Put("a", $"{i}");
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.InRange(CompactRevision(), 70UL, 110UL);
        for (var i = 0; i < 20; i++) cluster.Put("a", $"{i}");
        cluster.RunFor(TimeSpan.FromSeconds(65));
        Assert.Equal(220UL, CompactRevision());
        Assert.Equal("19", cluster.Get("a"));
    }
}
