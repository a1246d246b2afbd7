using System.Diagnostics.Metrics;
using KvStore.Node;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;

namespace KvStore.Server.Metrics;

/// <summary>Reports a standby from replicated state, so that a follower that is not running is noticed.</summary>
internal static class StandbyMetrics
{
    public static void Describe(Meter meter, KvNode node)
    {
        meter.CreateObservableGauge("kvstore_cluster_read_only",
            () => node.Map?.Role?.Kind == ClusterRoleKind.ReadOnly ? 1L : 0L,
            description: "1 if a switchover or `kvctl standby close` has closed the cluster to writes. Investigate if "
            + "it is 1 on a cluster that applications use.");
        OnStandby("kvstore_standby_applied_timestamp_seconds", role => (long)role.AppliedSecond,
            "The Unix time before which a standby has all writes. The series is absent on other clusters. Investigate "
            + "if it is 0, which means that no full backup is loaded and the standby cannot be promoted.");
        OnStandby("kvstore_standby_lag_seconds", role => LagSeconds((long)role.AppliedSecond),
            "Time since `kvstore_standby_applied_timestamp_seconds`. Investigate if it exceeds the follower's delay by "
            + "minutes.");
        OnStandby("kvstore_standby_retention_seconds", role => role.RetentionSeconds,
            "The retention period of the backup that a standby follows, or 0 if it has none. Investigate if the lag "
            + "approaches it, because pruning may then delete writes that the standby lacks.");

        void OnStandby(string name, Func<ClusterRoleRecord, long> value, string description) =>
            meter.CreateObservableGauge<long>(name,
                () => node.Map?.Role is { } role && GroupRole.IsStandby(role)
                    ? [new Measurement<long>(value(role))] : [], description: description);
    }

    public static long LagSeconds(long applied) => Math.Max(0, Ambient.Time.GetUtcNow().ToUnixTimeSeconds() - applied);
}
