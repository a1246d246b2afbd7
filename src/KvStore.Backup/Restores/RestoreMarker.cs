using System.Globalization;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>
/// Where a restore puts its keys. That has to be empty, unless the same restore was begun there before: a key in the
/// keyspace "system" says so while it goes on.
/// </summary>
internal sealed class RestoreMarker(IBackupCluster cluster, RestoreTarget target, TimeProvider time)
{
    private const string Marks = "system";
    private const string WholeMark = "restore";

    /// <summary>
    /// Revisions that the old cluster may have given out since the backup, if the clock says nothing better.
    /// </summary>
    private const ulong RevisionGap = 1UL << 32;

    private string Mark =>
        target.IsWhole ? WholeMark : $"{WholeMark}/{target.Into}/{Convert.ToHexStringLower(target.As.Span)}";

    /// <summary>Whether a key is this restore's own mark, which a backup of a restore has, too.</summary>
    public bool IsMark(string keyspace, KvBytes key) => keyspace == Marks && key == (KvBytes)Mark;

    /// <returns>The source, without what a running backup has added since the restore was first begun.</returns>
    /// <exception cref="KvBackupException">It cannot go there: nothing was changed.</exception>
    public async Task<RestoreSource> BeginAsync(RestoreSource source, Action<string> tell,
        CancellationToken cancellationToken)
    {
        var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        RequireFit(source, map);
        var what = $"{source.Full.ClusterId} {source.Folder.Name} {target.Keyspace} "
            + $"{Convert.ToHexStringLower(target.Prefix.Span)} {(source.At is { } at ? RecoveryPoints.Format(at) : "newest")} ";
        if (await cluster.GetAsync(Marks, Mark, cancellationToken).ConfigureAwait(false) is { } begun)
        {
            if (!begun.StartsWith(what, StringComparison.Ordinal)
                || !int.TryParse(begun.AsSpan(what.Length), NumberStyles.None, null, out var segments)
                || segments > source.Segments.Count)
                throw new KvBackupException(KvBackupError.Failed,
                    $"the restore of another backup was begun here and not finished ({begun}): run that again, or "
                    + $"delete its keys and then kvctl del --keyspace {Marks} {Mark}");
            tell("going on with a restore that was begun before");
            return source with { Segments = source.Segments[..segments] };
        }
        await RequireEmptyAsync(map, cancellationToken).ConfigureAwait(false);
        if (target.IsWhole)
        {
            var now = (ulong)(time.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalMicroseconds;
            await cluster.StartAboveAsync(Math.Max(now, source.Revision + RevisionGap),
                LeaseNumbers.After(source.LeaseNumber), cancellationToken).ConfigureAwait(false);
        }
        await cluster.PutAsync(Marks, Mark, $"{what}{source.Segments.Count}", null, cancellationToken)
            .ConfigureAwait(false);
        return source;
    }

    public Task EndAsync(CancellationToken cancellationToken) => cluster.DeleteAsync(Marks, Mark, cancellationToken);

    private void RequireFit(RestoreSource source, KvClusterMap map)
    {
        RequiredClusterVersion.Require(map, "backups are restored");
        if (target.IsWhole && map.ClusterId == source.Full.ClusterId)
            throw new KvBackupException(KvBackupError.Failed,
                "the backup is of this very cluster, or of one with the same id, whose nodes could join this one: found "
                + "the new cluster with another Token; or restore a part beside what is there, with --prefix");
        var needed = target.IsWhole ? source.Full.Keyspaces : [target.Into!];
        if (needed.FirstOrDefault(name => map.Ranges.All(place => place.Keyspace != name)) is { } missing)
            throw new KvBackupException(KvBackupError.NotFound, $"there is no keyspace '{missing}'");
        if (!target.IsWhole && !source.Full.Keyspaces.Contains(target.Keyspace))
            throw new KvBackupException(KvBackupError.NotFound, $"{source.Folder.Path} has no keyspace '{target.Keyspace}'");
    }

    private async Task RequireEmptyAsync(KvClusterMap map, CancellationToken cancellationToken)
    {
        foreach (var name in target.IsWhole ? map.Ranges.Select(range => range.Keyspace).Distinct() : [target.Into!])
        {
            var there = await cluster.CountAsync(name, target.As, cancellationToken).ConfigureAwait(false);
            if (there == 0) continue;
            throw new KvBackupException(KvBackupError.Failed,
                target.IsWhole
                    ? $"the cluster is not empty: keyspace '{name}' has {there} keys; --prefix restores a part beside them"
                    : $"keyspace '{name}' has {there} keys that begin with '{target.As}': take another --as");
        }
    }
}
