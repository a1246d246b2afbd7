using KvStore.Node.Membership;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.Storage.Engine;
using KvStore.Tests;

namespace KvStore.Node.Tests.Cluster;

public class UnreadableStoreTests
{
    private const string What = "pread of 'hlog.log.3' failed: Input/output error (errno 5), at offset 4096";

    [Theory, InlineData(true), InlineData(false)]
    public void A_record_log_that_cannot_be_read_stops_its_replica_and_the_node_serves_on(bool failsWhileReclaiming)
    {
        using var cluster = new VirtualCluster(1)
        {
            Configure = options => options with { CheckpointLogBytes = 8 << 10 },
        };
        var victim = cluster.Nodes[2];
        var stores = new UnreadableStores { FailsWhileReclaiming = failsWhileReclaiming };
        victim.RecordStores = inner => stores with { Inner = inner };
        cluster.Network.Filter = PreventRepairs;
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        var (corrupt, other) = (cluster.RangeOf("apple").Group,
            cluster.Map.Groups.Select(group => group.Id).First(
                id => id != cluster.RangeOf("apple").Group && id != GroupId.Meta));
        stores.Broken[0] = $"/{corrupt}/";
        for (var i = 0; i < 20; i++) cluster.PutUntilAcknowledged("apple", new string('x', 1000));
        cluster.RunUntil(() => cluster.StatusOf(victim, corrupt).StoppedReason is not null, TimeSpan.FromSeconds(10));
        Assert.Equal(What, cluster.StatusOf(victim, corrupt).StoppedReason);
        Assert.Null(victim.Node.Failure);
        cluster.PutUntilAcknowledged("apple", "green");
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.Null(cluster.StatusOf(victim, other).StoppedReason);
        cluster.WaitUntilConverged(other);
        cluster.Run(victim.Node.StopAsync(TimeSpan.FromSeconds(10)));
        victim.Stopped();
    }

    /// <summary>The repair also succeeds if the power fails at any of its steps.</summary>
    [Theory, InlineData(0), InlineData(1)]
    [Trait("Category", "Long")]
    public void A_replica_that_cannot_be_opened_is_fetched_anew_even_that_of_the_meta_group(ulong number)
    {
        var group = new GroupId(number);
        for (var (step, wasCut) = (1, true); wasCut; step += TestSize.Of(3, 1))
        {
            using var cluster = VirtualCluster.Started(1, configure: options => options with { DataGroups = 1 });
            cluster.Put("k", "1");
            var victim = cluster.Nodes[2];
            var old = cluster.StatusOf(victim, group).Replica;
            victim.Kill();
            Node.Startup.DurableFile.Write(victim.Disk, $"/data/3/groups/{group}", "CURRENT", "damage"u8.ToArray());
            victim.Start();
            Assert.NotNull(cluster.StatusOf(victim, group).StoppedReason);
            victim.Disk.StopAtOperation = victim.Disk.OperationCount + step;
            cluster.RunUntil(() => victim.Disk.IsStopped || HasAnother(), TimeSpan.FromSeconds(30));
            wasCut = victim.Disk.IsStopped;
            victim.Crash();
            victim.Disk.StopAtOperation = 0;
            victim.Start();
            cluster.RunUntil(() => HasAnother() && victim.Node.NotReadyReason is null, TimeSpan.FromSeconds(30),
                () => $"step {step}: {victim.Node.NotReadyReason}");
            cluster.WaitUntilConverged(group);

            bool HasAnother() => victim.Node.Status().Replicas.Any(each => each.Group == group && each.Replica > old);
        }
    }

    [Fact]
    public void A_node_all_of_whose_replicas_are_damaged_gets_new_ones_and_never_takes_itself_for_removed()
    {
        using var cluster = VirtualCluster.Started(1, configure: options => options with { DataGroups = 1 });
        var victim = cluster.Nodes[2];
        victim.Kill();
        foreach (var group in cluster.Map.Groups)
            Node.Startup.DurableFile.Write(victim.Disk, $"/data/3/groups/{group.Id}", "CURRENT", "damage"u8.ToArray());
        victim.Start();
        cluster.RunUntil(() => victim.Node.Membership.State == MembershipState.Removed
            || victim.Node.NotReadyReason is null, TimeSpan.FromSeconds(5));
        Assert.Equal(MembershipState.Member, victim.Node.Membership.State);
    }

    /// <summary>
    /// Covers corruption that is detected at run time, and corruption that prevents a store from opening.
    /// </summary>
    [Theory, InlineData(false), InlineData(true)]
    public void A_damaged_replica_is_fetched_anew_from_the_others(bool restarts)
    {
        using var cluster = new VirtualCluster(3)
        {
            Configure = options => options with { CheckpointLogBytes = 8 << 10 },
        };
        var victim = cluster.Nodes[2];
        var stores = new UnreadableStores();
        victim.RecordStores = inner => stores with { Inner = inner };
        cluster.Network.Filter = PreventRepairs;
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        var corrupt = cluster.RangeOf("apple").Group;
        stores.Broken[0] = $"/{corrupt}/";
        for (var i = 0; i < 20; i++) cluster.PutUntilAcknowledged("apple", new string('x', 1000));
        cluster.RunUntil(() => cluster.StatusOf(victim, corrupt).StoppedReason is not null, TimeSpan.FromSeconds(10));
        if (restarts)
        {
            victim.RecordStores = inner => stores with { Inner = inner, FailsToOpen = true };
            victim.Crash();
            victim.Start();
            Assert.NotNull(cluster.StatusOf(victim, corrupt).StoppedReason);
        }
        stores.Broken[0] = null;
        var before = cluster.Map.Find(corrupt)!.Replicas.Single(replica => replica.Node == victim.Id);
        cluster.Network.Filter = (_, _, frame) => frame.SnapshotRequest is null;
        cluster.RunUntil(() => cluster.Map.Find(corrupt) is { Wanted.Count: 0 } group && group.Replicas.Count == 3
            && group.Replicas.All(replica => replica.Id != before.Id), TimeSpan.FromSeconds(30),
            () => string.Join("; ", victim.Node.Status().Replicas));
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(corrupt);
    }

    /// <summary>
    /// A stopped replica never applies its log entries. If the node retained its write-ahead log for them, the writes
    /// of other groups would fill the disk.
    /// </summary>
    [Fact]
    public void The_log_of_a_stopped_replica_does_not_keep_the_nodes_log_above_its_limit()
    {
        const int SegmentBytes = 64 << 10, TargetBytes = 16 * SegmentBytes;
        using var cluster = new VirtualCluster(2)
        {
            Configure = options => options with
            {
                CheckpointLogBytes = 8 << 10, WalSegmentBytes = SegmentBytes, WalTargetBytes = TargetBytes,
            },
        };
        var victim = cluster.Nodes[2];
        var stores = new UnreadableStores();
        victim.RecordStores = inner => stores with { Inner = inner };
        cluster.Network.Filter = PreventRepairs;
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        var corrupt = cluster.RangeOf("apple").Group;
        var other = new[] { "horse", "pear", "zebra" }.First(key => cluster.RangeOf(key).Group != corrupt);
        stores.Broken[0] = $"/{corrupt}/";
        for (var i = 0; i < 20; i++) cluster.PutUntilAcknowledged("apple", new string('x', 1000));
        cluster.RunUntil(() => cluster.StatusOf(victim, corrupt).StoppedReason is not null, TimeSpan.FromSeconds(10));
        for (var i = 0; i < 200; i++) cluster.PutUntilAcknowledged(other, new string('x', 20_000));
        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.InRange(victim.Node.Status().WalBytes, 1, TargetBytes);
        victim.Crash();
        victim.Start();
        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.NotNull(cluster.StatusOf(victim, corrupt).StoppedReason);
        cluster.WaitUntilConverged(cluster.RangeOf(other).Group);
    }

    /// <summary>Drops a node's requests for a copy of its store, and for a new replica.</summary>
    private static bool PreventRepairs(NodeId from, NodeId to, PeerFrame frame) => frame.SnapshotRequest is null
        && frame.Calls.All(call => call.Command?.ChangeClusterMap?.ReseedReplica is null);

    private sealed record UnreadableStores : IRecordStoreFactory
    {
        public IRecordStoreFactory? Inner { get; init; }
        public bool FailsWhileReclaiming { get; init; }
        public bool FailsToOpen { get; init; }
        /// <summary>
        /// Holds one element: a substring of the directory name of the unreadable store, or null. It is an array so
        /// that all copies of this record share the value.
        /// </summary>
        public string?[] Broken { get; } = [null];

        public IRecordStore Open(string directory) => new Store(Inner!.Open(directory), this, directory);
    }

    private sealed class Store(IRecordStore inner, UnreadableStores stores, string directory)
        : ForwardingRecordStore(inner)
    {
        private bool IsBroken => stores.Broken[0] is { } broken && directory.Contains(broken, StringComparison.Ordinal);

        /// <summary>A broken store reports a log that is large enough to trigger garbage collection.</summary>
        public override long LogBytes => IsBroken ? 1L << 40 : base.LogBytes;

        public override void ScanRecovered(RecordScan onRecord)
        {
            if (IsBroken && stores.FailsToOpen) throw new RecordCorruptException(What);
            base.ScanRecovered(onRecord);
        }

        public override bool BeginCheckpoint(ReadOnlyMemory<byte> state, Action<Exception?> completed)
        {
            if (!IsBroken || stores.FailsWhileReclaiming) return base.BeginCheckpoint(state, completed);
            completed(new RecordCorruptException(What));
            return true;
        }

        public override ReclaimStep? Reclaim(long until, IsLive isLive) =>
            IsBroken ? throw new RecordCorruptException(What) : base.Reclaim(until, isLive);
    }
}
