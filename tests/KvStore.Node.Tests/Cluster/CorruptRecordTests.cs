using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

/// <summary>
/// Tests what happens when one record in the leader's store is corrupt, and an operation such as a replica copy or a
/// range move reads that record.
/// </summary>
public sealed class CorruptRecordTests : IDisposable
{
    private const string Key = "apple", Value = "the record that rots";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(90);

    private VirtualCluster _cluster = null!;

    private GroupId Group => _cluster.RangeOf(Key).Group;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void An_intact_replica_takes_over_the_copy_for_a_replaced_node()
    {
        var leader = StartWithCorruptLeader(nodes: 3);
        var wiped = _cluster.Nodes.Last(node => node != leader);
        var old = _cluster.Map.Find(Group)!.Replicas.Where(replica => replica.Node == leader.Id).ToList();
        wiped.Kill();
        wiped.Disk.DeleteDirectory($"/data/{wiped.Id}");
        wiped.Start();
        _cluster.RunFor(TimeSpan.FromSeconds(2));

        var incarnation = ByteString.CopyFrom(wiped.Node.Identity.Incarnation.Span);
        MemberTests.Change(_cluster,
            new ChangeClusterMap { ReplaceNode = new() { NodeId = wiped.Id.Value, Incarnation = incarnation } });

        _cluster.RunUntil(
            () => _cluster.Map.Find(Group) is { Replicas.Count: 3, Wanted.Count: 0 } group
                && group.Replicas.All(replica => !_cluster.Map.IsLost(replica) && !old.Contains(replica)),
            Limit, () => string.Join("; ", _cluster.Up.SelectMany(node => node.Node.Status().Replicas)));
        Assert.Equal(Value, _cluster.Get(Key, ReadConsistency.Follower, wiped));
    }

    [Fact]
    public void A_read_does_not_cost_the_quorum_while_a_node_is_down()
    {
        var leader = StartWithCorruptLeader(nodes: 3);
        _cluster.Nodes.Last(node => node != leader).Crash();

        Assert.Throws<NodeException>(() => _cluster.Get(Key, at: leader));

        _cluster.RunUntil(() => _cluster.LeaderOf(Group) is { } next && next != leader, Limit);
        _cluster.RunFor(TimeSpan.FromSeconds(30));
        Assert.Equal(Value, _cluster.Get(Key));
        _cluster.Put(Key, "new");
    }

    /// <summary>In a single-node cluster, no other replica has the record, so the move must be aborted.</summary>
    [Theory, InlineData(3, true), InlineData(1, false)]
    public void A_move_continues_on_an_intact_replica_or_is_aborted(int nodes, bool isCommitted)
    {
        var node = StartWithCorruptLeader(nodes).Node;
        var range = _cluster.RangeOf(Key);
        var begin = new BeginHandOff
        {
            Route = new() { RangeId = range.Id.Value, Epoch = range.Epoch }, Part = HandOffPart.Whole, RequestId = 1,
            TargetGroup = _cluster.Map.Groups.Last(group => group.Id != range.Group).Id.Value,
        };

        _cluster.Run(node.HandOffs.BeginAsync(new ChangeClusterMap { BeginHandOff = begin }, _cluster.SoonEnough));

        _cluster.RunUntil(() => _cluster.Map.EndedHandOffs.Count > 0, Limit);
        var ended = _cluster.Map.EndedHandOffs[0];
        Assert.Equal(isCommitted ? HandOffPhase.Committed : HandOffPhase.Aborted, ended.Phase);
        if (isCommitted) Assert.Equal(Value, _cluster.Get(Key));
        else Assert.Contains("corrupt", ended.AbortReason, StringComparison.Ordinal);
    }

    /// <summary>
    /// Starts a cluster, corrupts one record in the leader's store, and returns the leader. Later writes have pushed
    /// the record out of the Raft log, so a new replica needs a snapshot.
    /// </summary>
    private VirtualNode StartWithCorruptLeader(int nodes)
    {
        _cluster = new VirtualCluster(seed: 1, nodes)
        {
            Configure = options => options with { CheckpointLogBytes = 8 << 10, FollowerLagBytesMax = 1 << 10 },
        };
        var stores = new List<(VirtualNode Node, string Directory, RottingStore Store)>();
        foreach (var node in _cluster.Nodes)
        {
            node.RecordStores = inner => new WrappedRecordStores(directory =>
            {
                stores.Add((node, directory, new RottingStore(inner.Open(directory))));
                return stores[^1].Store;
            });
            node.Start();
        }
        _cluster.WaitUntilReady();
        _cluster.Put(Key, Value);
        for (var i = 0; i < 60; i++) _cluster.Put("avocado", new string('x', 1000));
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        var leader = _cluster.WaitForLeaderOf(Group);
        stores.Where(each => each.Node == leader)
            .Single(each => each.Directory.Contains($"groups/{Group}/", StringComparison.Ordinal))
            .Store.IsRotten = true;
        return leader;
    }

    /// <summary>Flips a bit in the record that has <see cref="Value"/>.</summary>
    private sealed class RottingStore(IRecordStore inner) : ForwardingRecordStore(inner)
    {
        public bool IsRotten { get; set; }

        public override async ValueTask<byte[]?> ReadAsync(RecordId id) => Rot(await base.ReadAsync(id));

        public override bool TryRead(in RecordId id, out byte[] record)
        {
            if (!base.TryRead(id, out record)) return false;
            record = Rot(record)!;
            return true;
        }

        public override void ReadMany(ReadOnlySpan<RecordId> ids, Span<byte[]?> records)
        {
            base.ReadMany(ids, records);
            foreach (ref var record in records[..ids.Length]) record = Rot(record);
        }

        public override ValueTask ReadManyAsync(ReadOnlyMemory<RecordId> ids, Memory<byte[]?> records)
        {
            ReadMany(ids.Span, records.Span);
            return default;
        }

        private byte[]? Rot(byte[]? record)
        {
            var at = IsRotten ? record.AsSpan().IndexOf(System.Text.Encoding.UTF8.GetBytes(Value)) : -1;
            if (at < 0) return record;
            byte[] rotten = [.. record!];
            rotten[at] ^= 1;
            return rotten;
        }
    }
}
