using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>
/// Keeps a change of the cluster map out of the log while any node could not apply it, because that node would stop.
/// Every node has a replica of the meta group and reports its newest supported cluster version in its heartbeat
/// responses.
/// </summary>
internal sealed class ClusterVersionGuard(NodeId self, TimeSpan silenceMax)
{
    private readonly SortedDictionary<NodeId, (uint Version, MonotonicTime SaidAt)> _known = [];

    public void Observe(NodeId node, uint version, MonotonicTime now) => _known[node] = (version, now);

    /// <summary>The newest version that all these nodes support, or null if one of them has not reported yet.</summary>
    public uint? CommonTo(IEnumerable<NodeId> nodes)
    {
        var common = ClusterVersions.Newest;
        foreach (var node in nodes.Where(node => node != self))
        {
            if (!_known.TryGetValue(node, out var known)) return null;
            common = Math.Min(common, known.Version);
        }
        return common;
    }

    /// <summary>Returns why the cluster version must not be raised, or null if it may be.</summary>
    /// <param name="change">The proposed change.</param>
    /// <param name="map">The current cluster map.</param>
    /// <param name="members">The nodes that have a replica of the meta group.</param>
    /// <param name="now">The current time.</param>
    public string? Refusal(ChangeClusterMap change, ClusterMap map, IEnumerable<NodeId> members, MonotonicTime now)
    {
        // The handshake refuses a node that lacks the minimum, so a node that is down cannot come to harm.
        if (change.RaiseClusterVersion <= ClusterVersions.Minimum) return null;
        if (change.RaiseClusterVersion > ClusterVersions.Newest)
            return $"cluster version {change.RaiseClusterVersion} is not supported; the newest supported version is "
                + $"{ClusterVersions.Newest}";
        foreach (var node in members.Where(node => node != self))
        {
            if (!_known.TryGetValue(node, out var known))
                return $"node {node} has not reported which cluster version it supports yet; check that it is running";
            if (known.Version < change.RaiseClusterVersion)
                return $"node {node} supports only cluster version {known.Version}: upgrade that node first";
            if (change.RaiseClusterVersion > map.ClusterVersion && now - known.SaidAt > silenceMax)
                return $"node {node} does not respond and might restart with an earlier release: start it first";
        }
        return null;
    }
}
