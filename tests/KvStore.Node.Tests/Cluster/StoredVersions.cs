using Google.Protobuf;
using KvStore.Simulation.MemoryStorage;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Makes the data directories of a cluster look like those of another release.</summary>
internal static class StoredVersions
{
    /// <summary>Kills all nodes, and rewrites the cluster version in their checkpoints.</summary>
    public static void StopAt(this VirtualCluster cluster, uint version)
    {
        // Each change of the map is followed by a checkpoint.
        cluster.RunFor(TimeSpan.FromSeconds(1));
        foreach (var node in cluster.Up.ToList()) node.Kill();

        foreach (var node in cluster.Nodes)
        {
            using var store = GroupStore.Open(node.Disk, $"{cluster.OptionsOf(node.Id).DataDirectory}/groups/0",
                new MemoryRecordStoreFactory(node.Disk), NullLogger.Instance);
            var state = GroupState.Parser.ParseFrom(store.RecoveredState!.Value.Span);
            state.ClusterMap.ClusterVersion = version;
            Assert.True(store.BeginCheckpoint(state.ToByteArray(), Assert.Null));
            node.LoseStoredDigests();
        }
    }
}
