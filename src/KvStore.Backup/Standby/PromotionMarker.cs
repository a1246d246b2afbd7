using System.Text.Json;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.Standby;

namespace KvStore.Backup.Standby;

/// <summary>
/// The file with which a promotion tells the continuous backup of the old primary to close its cluster.
/// It also keeps a second standby from being promoted. The type is persisted, so fields may only be added.
/// </summary>
/// <param name="SourceClusterId">The cluster that was replaced.</param>
/// <param name="SuccessorClusterId">The standby that was promoted.</param>
/// <param name="RecoveryPoint">The successor has the writes before this time.</param>
internal sealed record PromotionMarker(string SourceClusterId, string SuccessorClusterId, DateTimeOffset RecoveryPoint)
{
    public const string Name = "promoted.json";

    /// <summary>
    /// The number of the successor's predecessors, or 0 if it is unknown. A site that is wiped and promoted again has
    /// the source's id, and only this number tells it from the replaced cluster.
    /// </summary>
    public int Generation { get; init; }

    /// <summary>Returns the marker if a standby has replaced the cluster.</summary>
    /// <exception cref="KvBackupException">The marker is corrupt.</exception>
    public static async Task<PromotionMarker?> FindAsync(IBackupStorage storage, string clusterId,
        CancellationToken cancellationToken) =>
        await ReadAsync(storage, cancellationToken).ConfigureAwait(false) is { } marker
        && marker.SourceClusterId == clusterId ? marker : null;

    /// <summary>Warns if a standby has replaced the cluster, or if the marker is corrupt.</summary>
    public static async Task WarnAsync(IBackupStorage storage, string clusterId, string consequence,
        Action<string> warn, CancellationToken cancellationToken)
    {
        try
        {
            if (await FindAsync(storage, clusterId, cancellationToken).ConfigureAwait(false) is { } marker)
                warn($"{marker.Describe("the cluster of this backup")}. {consequence}");
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            warn(e.Message);
        }
    }

    /// <summary>Closes the replaced cluster, and returns the error with which its continuous backup stops.</summary>
    /// <exception cref="KvException">The cluster is unavailable, so the call must be repeated.</exception>
    public async Task<KvBackupException> CloseSourceAsync(IKvStandby source, SegmentManifest last,
        IBackupStorage storage, Action<string> warn, CancellationToken cancellationToken)
    {
        var command = $"kvctl standby close --successor {SuccessorClusterId}";
        string state;
        try
        {
            var isClosed = !WasRebuilt(last) && await source
                .CloseReplacedAsync(SuccessorClusterId, Generation, cancellationToken).ConfigureAwait(false);
            state = isClosed ? "It is closed now" : $"If the old primary still runs, close it ({command})";
        }
        catch (KvException e) when (e.IsTransient)
        {
            warn($"{Describe("this cluster")}, which will be closed as soon as it answers");
            throw;
        }
        catch (KvException e)
        {
            state = $"The backup could not close it ({e.Message.TrimEnd('.')}), so run {command} as an administrator";
        }

        return new(KvBackupError.Failed, $"{Describe("this cluster")}. {state}. To keep it as the primary instead, "
            + $"stop that standby, delete {storage.PathOf(Name)} and run kvctl standby reopen.");
    }

    /// <summary>
    /// Whether the source was restored or recovered after the recovery point, which continues its revisions at the time
    /// in microseconds. A site that is rebuilt from a backup has the id and the generation of the replaced cluster.
    /// </summary>
    private bool WasRebuilt(SegmentManifest last) =>
        last.Ranges.Exists(range => range.Through > (RecoveryPoint - DateTimeOffset.UnixEpoch).TotalMicroseconds);

    /// <summary>
    /// Checks a standby that still follows, and so has written no marker. A marker with its id comes from before the
    /// site was wiped, or from a standby with the same settings.
    /// </summary>
    /// <exception cref="KvBackupException">Another standby has replaced the source, or may have.</exception>
    public static async Task RequireNoOtherAsync(IBackupStorage storage, string source,
        CancellationToken cancellationToken)
    {
        var isListed = await IsListedAsync(storage, cancellationToken).ConfigureAwait(false);
        var marker = await ReadAsync(storage, cancellationToken).ConfigureAwait(false);
        if (marker is null && isListed) throw Unreadable(storage);
        if (marker?.SourceClusterId == source) throw marker.Conflict(storage);
    }

    /// <summary>Writes the marker, unless another promotion came first or may have.</summary>
    /// <returns>The error that describes the other promotion, or null.</returns>
    public async Task<KvBackupException?> WriteAsync(IBackupStorage storage, CancellationToken cancellationToken)
    {
        var content = JsonSerializer.SerializeToUtf8Bytes(this, BackupJson.Default.PromotionMarker);
        PromotionMarker? found;
        try
        {
            await storage.CreateAsync(Name, content, cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (IOException)
        {
            found = await ReadAsync(storage, cancellationToken).ConfigureAwait(false);
            if (found is null && !await IsListedAsync(storage, cancellationToken).ConfigureAwait(false)) throw;
        }
        if (found is null) return Unreadable(storage);
        if (found.SourceClusterId == SourceClusterId) return IsSamePromotion(found) ? null : found.Conflict(storage);
        await storage.ReplaceAsync(Name, content, cancellationToken).ConfigureAwait(false);
        return null;
    }

    private bool IsSamePromotion(PromotionMarker other) =>
        (other.SuccessorClusterId, other.RecoveryPoint) == (SuccessorClusterId, RecoveryPoint);

    private string Describe(string replaced) => $"the standby {SuccessorClusterId} has replaced {replaced}, with the "
        + $"writes before {RecoveryPoints.Format(RecoveryPoint)}";

    private KvBackupException Conflict(IBackupStorage storage) => new(KvBackupError.Failed,
        $"{Describe("the same primary")}, and two promoted standbys accept different writes. Use only that cluster. If "
        + $"it is lost, delete {storage.PathOf(Name)} and repeat the command.");

    private static KvBackupException Unreadable(IBackupStorage storage) => new(KvBackupError.Failed,
        $"{storage.PathOf(Name)} is listed but cannot be read yet, so another standby may have been promoted. Try "
        + "again in a minute.");

    private static ValueTask<bool> IsListedAsync(IBackupStorage storage, CancellationToken cancellationToken) =>
        storage.ListNamesAsync("", "", cancellationToken).ContainsAsync(Name, cancellationToken: cancellationToken);

    private static async Task<PromotionMarker?> ReadAsync(IBackupStorage storage, CancellationToken cancellationToken)
    {
        if (await storage.ReadAsync(Name, cancellationToken).ConfigureAwait(false) is not { } content) return null;
        try
        {
            return JsonSerializer.Deserialize(content, BackupJson.Default.PromotionMarker);
        }
        catch (JsonException e)
        {
            throw Corruption.Of(storage.PathOf(Name), "it is not a valid marker", e);
        }
    }
}
