using System.Text.Json;
using KvStore.Backup.Catalog;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Standby;

/// <summary>
/// The file with which a promotion tells the continuous backup of the old primary that its cluster has been replaced.
/// The type is persisted, so fields may only be added.
/// </summary>
/// <param name="SourceClusterId">The cluster that was replaced.</param>
/// <param name="SuccessorClusterId">The standby that was promoted.</param>
/// <param name="RecoveryPoint">The successor has the writes before this time.</param>
internal sealed record PromotionMarker(string SourceClusterId, string SuccessorClusterId, DateTimeOffset RecoveryPoint)
{
    private const string Name = "promoted.json";

    /// <exception cref="KvBackupException">A standby has replaced the cluster.</exception>
    public static async Task RequireNoneAsync(IBackupStorage storage, string clusterId,
        CancellationToken cancellationToken)
    {
        if (await storage.ReadAsync(Name, cancellationToken).ConfigureAwait(false) is not { } content) return;
        PromotionMarker? marker;
        try
        {
            marker = JsonSerializer.Deserialize(content, BackupJson.Default.PromotionMarker);
        }
        catch (JsonException e)
        {
            throw Corruption.Of(storage.PathOf(Name), "it is not a valid marker", e);
        }
        if (marker?.SourceClusterId == clusterId)
            throw new KvBackupException(KvBackupError.Failed,
                $"the standby {marker.SuccessorClusterId} has replaced this cluster, with the writes before "
                + $"{RecoveryPoints.Format(marker.RecoveryPoint)}. Keep applications from writing here (kvctl standby "
                + $"close). If the promotion was only a test, delete {storage.PathOf(Name)} to continue the backup.");
    }

    public Task WriteAsync(IBackupStorage storage, CancellationToken cancellationToken) => storage.ReplaceAsync(Name,
        JsonSerializer.SerializeToUtf8Bytes(this, BackupJson.Default.PromotionMarker), cancellationToken);
}
