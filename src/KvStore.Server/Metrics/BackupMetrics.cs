using System.Diagnostics.Metrics;
using KvStore.Node;
using KvStore.Node.Backups;

namespace KvStore.Server.Metrics;

/// <summary>What a node tells of running backups. It is replicated state: a backup that has died is seen.</summary>
internal static class BackupMetrics
{
    public static void Describe(Meter meter, KvNode node)
    {
        PerHold("kvstore_backup_age_seconds",
            hold => Math.Max(0, DateTimeOffset.UtcNow.ToUnixTimeSeconds() - (long)hold.SavedSecond),
            "Since the newest moment that `kvctl backup run` has saved, by backup and range. Bad: minutes.");
        PerHold("kvstore_backup_held_bytes", hold => hold.HeldBytes,
            "History that waits to be saved, by backup and range. Bad: near `kvstore_backup_held_bytes_max`.");
        PerHold("kvstore_backup_history_lost", hold => hold.IsLost ? 1 : 0,
            "1 when history went before it was saved, by backup and range. Bad: 1; the backup has a gap.");
        meter.CreateObservableGauge("kvstore_backup_held_bytes_max", () => node.BackupHistoryBytesMax,
            description: "`BackupHistoryMebibytesMax`: more history of a range does not wait for a backup.");

        void PerHold(string name, Func<HoldStatus, long> value, string description) =>
            meter.CreateObservableGauge(name,
                () => from replica in node.Status().Replicas
                      where replica.StoppedReason is null
                      from hold in replica.Holds
                      select new Measurement<long>(value(hold), new("backup", hold.Name), new("range", hold.Range.Value)),
                description: description);
    }
}
