using System.Diagnostics.Metrics;
using KvStore.Node;
using KvStore.Server.Keyspaces;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Metrics;

/// <summary>The metrics of keyspaces. They follow the cluster map, so the series of a dropped keyspace end.</summary>
internal static class KeyspaceMetrics
{
    public static void Describe(Meter meter, KvNode node)
    {
        var keyspaces = node.Keyspaces;
        meter.CreateObservableGauge("kvstore_keyspace_bytes", () =>
            {
                var led = keyspaces.LedBytes();
                return Measure(keyspace => led.GetValueOrDefault(keyspace.Id));
            },
            description: "Size of the keys and values in the ranges that this node leads, by keyspace. The sum over "
                + "all nodes is the size of the keyspace. Investigate if it approaches "
                + "`kvstore_keyspace_quota_bytes`.");
        meter.CreateObservableGauge("kvstore_keyspace_quota_bytes",
            () => Measure(keyspace => (long)(keyspace.Quota?.Bytes ?? 0)),
            description: "Storage quota, by keyspace, or 0 if it has none.");
        meter.CreateObservableGauge("kvstore_keyspace_unavailable",
            () => Measure(keyspace => IsUnavailable(keyspace) ? 1 : 0),
            description: "1 if this node cannot reach a quorum of some group of the keyspace, by keyspace. Investigate "
                + "if it stays 1.");
        meter.CreateObservableGauge("kvstore_keyspace_placement_violated",
            () => Measure(keyspace => IsViolated(node.Map!, keyspace) ? 1 : 0),
            description: "1 if the replicas, or a leader on this node, are not where the placement policy requires, by "
                + "keyspace. Investigate if it stays 1.");

        bool IsViolated(ClusterMap map, KeyspaceDescriptor keyspace) =>
            map.Find(keyspace.Id) is { Placement.IsNone: false } current && (IsUnavailable(current)
                || PolicyViolations.Of(map, current, group => node.Leads(group) ? node.Id : null) is not null);

        bool IsUnavailable(KeyspaceDescriptor keyspace) =>
            KeyspaceOutage.Find(node, node.Map!, keyspace, isLeaderless: static _ => false) is not null;

        IEnumerable<Measurement<long>> Measure(Func<KeyspaceDescriptor, long> value) =>
            (node.Map?.Keyspaces ?? []).Where(keyspace => !keyspace.Id.IsIndex).Select(keyspace =>
                new Measurement<long>(value(keyspace), new KeyValuePair<string, object?>("keyspace", keyspace.Name)));
    }
}
