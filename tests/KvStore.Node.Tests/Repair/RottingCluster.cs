using System.Text;
using KvStore.Node.Tests.Cluster;
using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Repair;

/// <summary>
/// A cluster in virtual time in which a test corrupts single records. <see cref="Keys"/> are in one group, and have
/// left its Raft log, so that a new replica needs a snapshot.
/// </summary>
internal sealed class RottingCluster : IDisposable
{
    public static readonly string[] Keys = ["apple", "apricot", "artichoke"];
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(90);

    private readonly List<(VirtualNode Node, string Directory, MemoryRecordStore Store)> _stores = [];

    /// <param name="wrap">Changes the behaviour of a node's stores.</param>
    /// <param name="probesValues">Whether a sole voter reads the values that a write needs, as servers do.</param>
    public RottingCluster(ulong seed, int nodes = 3,
        Func<VirtualNode, IRecordStore, IRecordStore>? wrap = null, bool probesValues = false, int dataGroups = 2)
    {
        World = new VirtualCluster(seed, nodes)
        {
            Configure = options => options with
            {
                CheckpointLogBytes = 8 << 10,
                FollowerLagBytesMax = 1 << 10,
                ReplicasPerGroup = nodes,
                ProbesValues = probesValues,
                DataGroups = dataGroups,
            },
        };
        foreach (var node in World.Nodes)
        {
            node.RecordStores = inner => new WrappedRecordStores(directory =>
            {
                var store = (MemoryRecordStore)inner.Open(directory);
                _stores.Add((node, directory, store));
                return wrap?.Invoke(node, store) ?? store;
            });
            node.Start();
        }

        World.WaitUntilReady();
        foreach (var key in Keys) World.Put(key, ValueOf(key));
        for (var i = 0; i < 60; i++) World.Put("avocado", new string('x', 1000));
        World.RunFor(TimeSpan.FromSeconds(1));
    }

    public VirtualCluster World { get; }

    public GroupId Group => World.RangeOf(Keys[0]).Group;

    public VirtualNode Leader => World.WaitForLeaderOf(Group);

    /// <summary>The ids of the replicas that the running nodes have of the group.</summary>
    public ReplicaId?[] Replicas => [.. World.Up.Select(node => node.Node.StatusOf(Group)?.Replica)];

    public static string ValueOf(string key) => $"the value of {key}";

    public MemoryRecordStore StoreOf(VirtualNode node, GroupId? group = null) => _stores.Last(each =>
        each.Node == node && each.Directory.Contains($"groups/{group ?? Group}/", StringComparison.Ordinal)).Store;

    /// <summary>Flips a random bit in the node's newest record of the key, without the node's knowledge.</summary>
    public void Corrupt(VirtualNode node, string key) =>
        Corrupt(node, World.RangeOf(key).Group, Encoding.UTF8.GetBytes(key));

    public void Corrupt(VirtualNode node, GroupId group, byte[] bytes)
    {
        var store = StoreOf(node, group);
        var newest = store.Records.Where(each => StoredRecord.ViewHead(each.Record).Key.SequenceEqual(bytes))
            .MaxBy(each => (each.Id.Incarnation.Value, each.Id.Revision.Value));
        store.Corrupt(newest.Id, World.Random.Next(1 << 20));
    }

    /// <summary>Makes the node read a corrupt record, and returns the error.</summary>
    public NodeError FailToRead(VirtualNode node, string key) =>
        Assert.Throws<NodeException>(() => World.Get(key, ReadConsistency.Stale, node)).Error;

    public bool IsCorrupt(VirtualNode node) => World.StatusOf(node, Group).Corruption is not null;

    /// <summary>Waits until the group has all its voters, and no replica is corrupt or being replaced.</summary>
    public void WaitUntilHealed() => World.RunUntil(
        () => World.Up.All(node => node.Node.NotReadyReason is null && node.Node.Map!.Find(Group)!.Wanted.Count == 0
            && node.Node.Status().Replicas.All(replica => replica is { Corruption: null, StoppedReason: null })),
        Limit, () => string.Join("; ", World.Up.Select(node => node.Node.StatusOf(Group))));

    public void AssertAllKeysAreReadable()
    {
        foreach (var node in World.Up)
            Assert.Equal(Keys.Select(ValueOf), Keys.Select(key => World.Get(key, ReadConsistency.Stale, node)));
    }

    public void Dispose() => World.Dispose();
}
