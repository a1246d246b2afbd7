using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Keyspaces;

/// <summary>Chooses the nodes for the group of a new etcd keyspace.</summary>
internal static class EtcdPlacement
{
    private static readonly TimeSpan NodeTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Prefers the nodes that respond, unless they are too few for all replicas of a group.</summary>
    public static async Task<IReadOnlyList<ulong>> ChooseNodesAsync(GroupCalls calls, ClusterMap map, MonotonicTime now)
    {
        var responding = await Task.WhenAll(map.Nodes.Where(GroupChanges.CanHost).Select(asked =>
        {
            var done = new TaskCompletionSource<NodeId>(TaskCreationOptions.RunContinuationsAsynchronously);
            calls.AwaitMapRevision(asked.Id, revision: 0, now + NodeTimeout,
                (_, _, error) => done.SetResult(error is null ? asked.Id : NodeId.None));
            return done.Task;
        }));
        var onLive = NewGroupPlanner.Place(map, id => Array.IndexOf(responding, id) >= 0, PlacementPolicy.None).Nodes;
        var onAny = NewGroupPlanner.Place(map, static _ => true, PlacementPolicy.None).Nodes;
        return onLive.Count == onAny.Count ? onLive : onAny;
    }
}
