using System.Globalization;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>
/// Prepares the target of a restore. The target must be empty unless the same restore was started there before. A
/// marker key in the keyspace "system" identifies the restore until it finishes.
/// </summary>
internal sealed class RestoreMarker(IBackupCluster cluster, RestoreTarget target, Notices notices)
{
    public const string Keyspace = "system";

    private const string Prefix = "restore";
    private const string CreatesSuffix = " creates";
    private const string WrittenSeparator = " written ";
    private const string ExpiredSeparator = " expired ";
    private const string SkipsExpiredWord = "skip-expired ";

    private string _progress = "";
    /// <summary>The marker's value, as this run has found or created it.</summary>
    private string _stored = "";

    public string Key { get; } =
        target.IsWholeCluster ? Prefix : $"{Prefix}/{target.Into}/{Convert.ToHexStringLower(target.As.Span)}";

    /// <summary>Whether the restore leaves out expired keys, which its first run has decided.</summary>
    public bool SkipsExpired { get; private set; } = target.SkipsExpired;

    /// <summary>Whether an earlier run has begun this restore.</summary>
    public bool IsResumed { get; private set; }

    /// <summary>The number of restored keys once all of them are written, otherwise null.</summary>
    public long? WrittenKeys { get; private set; }

    /// <summary>The number of expired keys that were left out, once all keys are written.</summary>
    public long? ExpiredKeys { get; private set; }

    /// <summary>
    /// Whether the restore applies the saved keyspace definitions, such as quotas, to the target. A restore of one
    /// prefix does so only if the keyspace did not exist when the restore was first started.
    /// </summary>
    public bool RestoresDefinitions { get; private set; } = target.IsWholeCluster;

    /// <summary>
    /// When the restore was started. If it skips expired keys, the marker keeps the time of the first run.
    /// </summary>
    public DateTimeOffset Started { get; set; }

    private string Mode => SkipsExpired ? $"{SkipsExpiredWord}{Started.UtcTicks} " : "";

    private string StartOver => (target.IsWholeCluster ? "open the cluster with kvctl standby reopen, and " : "")
        + $"delete its keys and then its marker: kvctl del --keyspace {Keyspace} {Key}";

    /// <summary>
    /// Whether a key is this restore's marker. The marker can appear in a backup that was taken during a restore.
    /// </summary>
    public bool Is(string keyspace, KvBytes key) => keyspace == Keyspace && key == (KvBytes)Key;

    /// <returns>The source, without the segments that were added since the restore was first started.</returns>
    /// <exception cref="KvBackupException">The target is not suitable. No key was written.</exception>
    public async Task<RestoreSource> BeginAsync(RestoreSource source, CancellationToken cancellationToken)
    {
        var map = await cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        RequireSuitable(source, map);
        var identity = $"{source.Full.ClusterId} {source.Folder.Name} {target.Keyspace} "
            + $"{Convert.ToHexStringLower(target.Prefix.Span)} "
            + $"{(source.At is { } at ? RecoveryPoints.Format(at) : "newest")} ";

        var started = await ReadOrRequireEmptyAsync(map, cancellationToken).ConfigureAwait(false);
        if (started is null)
        {
            await PrepareAsync(source, map, identity, cancellationToken).ConfigureAwait(false);
            started = await CreateOrReadAsync(map, cancellationToken).ConfigureAwait(false);
        }

        return started is null ? source
            : await ResumeAsync(source, map, identity, started, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Reads the marker again, because another run may have advanced since this one began. If that run has written all
    /// keys, <see cref="WrittenKeys"/> is set.
    /// </summary>
    /// <exception cref="KvBackupException">Another run has finished the restore.</exception>
    public async Task RefreshAsync(CancellationToken cancellationToken)
    {
        var current = await cluster.GetAsync(Keyspace, Key, cancellationToken).ConfigureAwait(false);
        if (current == _stored) return;

        if (current?.StartsWith(_progress + WrittenSeparator, StringComparison.Ordinal) == true)
        {
            _stored = _progress = current;
            ExpiredKeys = TakeCount(ExpiredSeparator);
            WrittenKeys = TakeCount(WrittenSeparator);
            return;
        }

        // If the target has keys, report them like a run that has begun later.
        var map = await cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        await ReadOrRequireEmptyAsync(map, cancellationToken).ConfigureAwait(false);
        throw new KvBackupException(KvBackupError.Failed,
            "another run has finished this restore, or its marker was deleted");
    }

    /// <summary>Returns the revision that identifies this restore in all its runs.</summary>
    public async Task<ulong> ReadCreateRevisionAsync(CancellationToken cancellationToken) =>
        (await cluster.FindAsync(Keyspace, Key, 0, cancellationToken).ConfigureAwait(false))?.CreateRevision ?? 0;

    /// <summary>
    /// Records that all keys are written. A repeated restore must then not write them again, because clients may have
    /// changed them. The write is conditional, so that a killed run's request cannot bring back the marker of a
    /// finished restore.
    /// </summary>
    public Task EndKeysAsync(long written, long expired, KvFence? fence, CancellationToken cancellationToken)
    {
        var expected = _stored;
        WrittenKeys = written;
        _stored = $"{_progress}{WrittenSeparator}{written}{(SkipsExpired ? $"{ExpiredSeparator}{expired}" : "")}";

        return cluster.ReplaceAsync(Keyspace, Key, expected, _stored, new KvWriteOptions { Fence = fence },
            cancellationToken);
    }

    public Task EndAsync(KvFence? fence, CancellationToken cancellationToken) =>
        cluster.DeleteAsync(Keyspace, Key, fence, cancellationToken);

    /// <summary>Raises the counters of a whole cluster, and composes the marker of a first run.</summary>
    private async Task PrepareAsync(RestoreSource source, KvClusterMap map, string identity,
        CancellationToken cancellationToken)
    {
        if (target.IsWholeCluster)
            await cluster.PrepareRestoreAsync(source.Revision, source.Leases, source.EtcdRevisions, cancellationToken)
                .ConfigureAwait(false);
        else RestoresDefinitions = KeyspaceRestorer.FindMissing(source, target, map).Count > 0;

        _progress = $"{identity}{Mode}{source.Segments.Count}";
        _stored = _progress + (RestoresDefinitions && !target.IsWholeCluster ? CreatesSuffix : "");
    }

    /// <summary>Creates the marker and returns null, or returns the marker that another run has created.</summary>
    /// <remarks>
    /// The marker of a killed run can arrive late. It must not replace the next run's marker, so that all runs restore
    /// the same state. It must not appear after that run either, where it would permit a restore over live data. Its
    /// condition needs a revision from after <see cref="PrepareAsync"/>, which compacts all earlier revisions.
    /// </remarks>
    private async Task<string?> CreateOrReadAsync(KvClusterMap map, CancellationToken cancellationToken)
    {
        while (true)
        {
            var checkedAt = await cluster.RevisionAsync(Keyspace, Key, cancellationToken).ConfigureAwait(false);
            if (await ReadOrRequireEmptyAsync(map, cancellationToken).ConfigureAwait(false) is { } other) return other;

            var creation = cluster.TryCreateSinceAsync(Keyspace, Key, _stored, checkedAt, cancellationToken);
            if (await creation.ConfigureAwait(false)) return null;
        }
    }

    /// <summary>Continues from an earlier run's marker, and returns the source as that run has chosen it.</summary>
    private async Task<RestoreSource> ResumeAsync(RestoreSource source, KvClusterMap map, string identity,
        string started, CancellationToken cancellationToken)
    {
        var creates = started.EndsWith(CreatesSuffix, StringComparison.Ordinal);
        _stored = started;
        _progress = creates ? started[..^CreatesSuffix.Length] : started;
        ExpiredKeys = TakeCount(ExpiredSeparator);
        WrittenKeys = TakeCount(WrittenSeparator);
        KeepTreatmentOfExpiredKeys(identity);
        if (SkipsExpired) Started = FindStart() ?? Started;

        identity += Mode;
        if (!_progress.StartsWith(identity, StringComparison.Ordinal)
            || !int.TryParse(_progress.AsSpan(identity.Length), NumberStyles.None, null, out var segments)
            || segments > source.Segments.Count)
            throw new KvBackupException(KvBackupError.Failed,
                $"a different restore into this target is unfinished ({started}). Run that restore again, or "
                + StartOver);

        Ambient.Sometimes("a restore resumes");
        notices.Inform("resuming an unfinished restore");
        IsResumed = true;
        RestoresDefinitions |= creates || KeyspaceRestorer.FindMissing(source, target, map).Count > 0;

        var first = source.Segments.First;
        return segments == source.Segments.Count ? source : await source
            .ThroughAsync(first, first + segments - 1, source.At, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Removes a trailing count from the marker's text, and returns it.</summary>
    private long? TakeCount(string separator)
    {
        if (_progress.Split(separator) is not [var head, var text]
            || !long.TryParse(text, NumberStyles.None, null, out var count))
            return null;

        _progress = head;
        return count;
    }

    private DateTimeOffset? FindStart() =>
        _progress.Split(' ') is [.., var text, _] && long.TryParse(text, NumberStyles.None, null, out var ticks)
        && ticks <= DateTimeOffset.MaxValue.UtcTicks ? new DateTimeOffset(ticks, TimeSpan.Zero) : null;

    /// <summary>
    /// A restore that may have revived keys continues in that way, because it cannot take them back. The reverse change
    /// is refused.
    /// </summary>
    private void KeepTreatmentOfExpiredKeys(string identity)
    {
        var hasSkipped = _progress.StartsWith(identity + SkipsExpiredWord, StringComparison.Ordinal);
        if (hasSkipped == SkipsExpired || !_progress.StartsWith(identity, StringComparison.Ordinal)) return;

        if (hasSkipped)
            throw new KvBackupException(KvBackupError.Failed,
                "this restore was started with SkipExpired (kvctl: without --revive-expired), and is unfinished. "
                + $"Resume it in the same way, or {StartOver}");

        SkipsExpired = false;
        notices.Warn("this restore revives expired keys, because it was started in that way. To leave them out, "
            + StartOver);
    }

    private void RequireSuitable(RestoreSource source, KvClusterMap map)
    {
        if (target.IsWholeCluster && map.ClusterId == source.Full.ClusterId)
            throw new KvBackupException(KvBackupError.Failed,
                "the backup comes from this cluster or from one with the same id, whose nodes could join this one. "
                + "Bootstrap the new cluster with a different Token, or restore only a prefix (kvctl: --prefix).");
        var needed = target.IsWholeCluster ? source.KeyspaceNames : [target.Into!];
        RangeSelection.Of(map, [.. needed.Except(KeyspaceRestorer.FindMissing(source, target, map))]);
        var omitted = map.Ranges.Select(range => range.Keyspace).Except(source.KeyspaceNames).ToList();
        if (target.IsWholeCluster && omitted.Count > 0
            && source.Full is { Definitions: not { IsComplete: true }, MissingKeyspaces: null })
            notices.Warn($"the backup is partial: it has neither the keyspaces {string.Join(',', omitted)} nor users. "
                + "To choose another backup, name it (kvctl: --backup).");
    }

    /// <summary>Returns the marker's text, or null if there is no marker and the target is empty.</summary>
    /// <exception cref="KvBackupException">The target has keys, but no marker.</exception>
    private async Task<string?> ReadOrRequireEmptyAsync(KvClusterMap map, CancellationToken cancellationToken)
    {
        if (await cluster.GetAsync(Keyspace, Key, cancellationToken).ConfigureAwait(false) is { } text) return text;

        var keyspaces = map.Ranges.Select(range => range.Keyspace).Distinct();
        foreach (var name in keyspaces.Where(name => target.IsWholeCluster || name == target.Into))
        {
            var count = await cluster.CountAsync(name, target.As, cancellationToken).ConfigureAwait(false);
            if (count == 0) continue;

            // The count can include the marker of a killed run, whose write was applied after the first read.
            return await cluster.GetAsync(Keyspace, Key, cancellationToken).ConfigureAwait(false)
                ?? throw NotEmpty(name, count);
        }

        return null;
    }

    private KvBackupException NotEmpty(string keyspace, long count) => new(KvBackupError.Failed, target.IsWholeCluster
        ? $"the cluster is not empty: keyspace '{keyspace}' has {count} keys. Restore into a new cluster, or "
            + "restore only a prefix (kvctl: --prefix). If an earlier restore wrote these keys, at most its "
            + "users remain to be restored (kvctl: --users only)."
        : $"keyspace '{keyspace}' has {count} keys that begin with '{target.As}'. Delete them, or restore under "
            + "another prefix (kvctl: --as).");
}
