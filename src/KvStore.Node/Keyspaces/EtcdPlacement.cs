using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Keyspaces;

/// <summary>Chooses the nodes for the group of a new etcd keyspace.</summary>
public static class EtcdPlacement
{
    private static readonly TimeSpan NodeTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Prefers the nodes that respond, unless they are too few for all replicas of a group.</summary>
    public static async Task<IReadOnlyList<ulong>> ChooseNodesAsync(KvNode node, ClusterMap map)
    {
        ArgumentNullException.ThrowIfNull(node);
        ArgumentNullException.ThrowIfNull(map);
        if (map.ClusterVersion < ClusterVersions.Etcd) return [];
        var services = node.HandOffs.Services;
        var responding = await Task.WhenAll(map.Nodes.Where(GroupChanges.CanHost).Select(asked =>
        {
            var done = new TaskCompletionSource<NodeId>(TaskCreationOptions.RunContinuationsAsynchronously);
            services.Calls.CheckAt(asked.Id, new RangeCheck { AwaitedMapRevision = 0 },
                services.Worker.Now + NodeTimeout,
                (_, _, error) => done.SetResult(error is null ? asked.Id : NodeId.None));
            return done.Task;
        }));
        var onLive = NewGroupPlanner.Place(map, id => Array.IndexOf(responding, id) >= 0, PlacementPolicy.None).Nodes;
        var onAny = NewGroupPlanner.Place(map, static _ => true, PlacementPolicy.None).Nodes;
        return onLive.Count == onAny.Count ? onLive : onAny;
    }
}
