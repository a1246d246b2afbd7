using System.Text.Json;
using KvStore.Cli.Exchange;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Cli.Backups;

/// <summary>
/// Puts the keys of a backup into a cluster. Where it puts them has to be empty, unless the same restore was begun
/// there before: a key in the keyspace "system" says so while it goes on.
/// </summary>
internal sealed class Restoration(KvClient client, BackupFolder folder, BackupManifest manifest, BackupKey? key,
    RestoreTarget target, TimeProvider time)
{
    /// <summary>
    /// Revisions that the old cluster may have given out since the backup, if the clock says nothing better.
    /// </summary>
    private const ulong RevisionGap = 1UL << 32;

    private readonly BackupFileReader _files = new(folder, key);
    private readonly Dictionary<string, BackupLease> _leases = [];
    private readonly Dictionary<string, KvLeaseId> _granted = [];

    private IKvOperations Marks => client.Keyspace("system");

    /// <summary>The key that says that a restore into this place goes on.</summary>
    private string Mark => target.IsWhole ? "restore" : $"restore/{target.Into}/{Convert.ToHexStringLower(target.As.Span)}";

    /// <returns>How many keys were restored.</returns>
    /// <exception cref="CommandException">A file is damaged, or there are keys where the backup's are to go: nothing was
    /// changed.</exception>
    public async Task<long> RunAsync(Action<string> tell, CancellationToken cancellationToken)
    {
        foreach (var file in manifest.Files) await _files.CheckAsync(file, cancellationToken).ConfigureAwait(false);
        await BeginAsync(tell, cancellationToken).ConfigureAwait(false);
        await ReadLeasesAsync(cancellationToken).ConfigureAwait(false);
        var writer = new EntryWriter(client, OptionsOf);
        var ranges = manifest.Ranges.ToDictionary(range => range.Range, range => range.Keyspace);
        var files =
            manifest.Files.Where(file => file.Range != 0
                && (target.IsWhole || ranges[file.Range] == target.Keyspace)).ToList();
        var pace = new Pace(time, files.Sum(file => file.Bytes), bytesPerSecondMax: 0, tell);
        foreach (var file in files)
        {
            var keyspace = target.Into ?? ranges[file.Range];
            try
            {
                await RestoreAsync(file, keyspace, writer, cancellationToken).ConfigureAwait(false);
            }
            catch (CommandException e)
            {
                throw new CommandException(e.Code, $"{folder.PathOf(file.Name)}: {e.Message}");
            }
            await pace.DoneAsync(file.Bytes, cancellationToken).ConfigureAwait(false);
        }
        await Marks.DeleteAsync(Mark, cancellationToken).ConfigureAwait(false);
        return writer.Written;
    }

    private async Task BeginAsync(Action<string> tell, CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        RequirePlace(map);
        var what = $"{manifest.ClusterId} {folder.Name} {target.Keyspace} {Convert.ToHexStringLower(target.Prefix.Span)}";
        if (await Marks.GetStringAsync(Mark, cancellationToken).ConfigureAwait(false) is { } begun)
        {
            if (begun != what)
                throw new CommandException(ExitCode.Error,
                    $"the restore of another backup was begun here and not finished ({begun}): run that again, or "
                    + $"delete its keys and then kvctl del --keyspace system {Mark}");
            tell("going on with a restore that was begun before");
            return;
        }
        await RequireEmptyAsync(map, cancellationToken).ConfigureAwait(false);
        if (target.IsWhole)
        {
            var now = (ulong)(time.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalMicroseconds;
            var number = Math.Max(now, manifest.Ranges.Max(range => range.Revision) + RevisionGap);
            await client.Cluster.StartAboveAsync(number, LeaseNumbers.After(manifest.LeaseNumber), cancellationToken)
                .ConfigureAwait(false);
        }
        await Marks.PutAsync(Mark, what, cancellationToken).ConfigureAwait(false);
    }

    private void RequirePlace(KvClusterMap map)
    {
        const int Restoring = 2;
        if (map.ClusterVersion < Restoring)
            throw new CommandException(ExitCode.Error,
                $"the cluster has version {map.ClusterVersion}; backups are restored from version {Restoring} on: "
                + "kvctl cluster upgrade");
        if (target.IsWhole && map.ClusterId == manifest.ClusterId)
            throw new CommandException(ExitCode.Error,
                "the backup is of this very cluster, or of one with the same id, whose nodes could join this one: found "
                + "the new cluster with another Token; or restore a part beside what is there, with --prefix");
        var needed = target.IsWhole ? manifest.Keyspaces : [target.Into!];
        if (needed.FirstOrDefault(name => map.Ranges.All(place => place.Keyspace != name)) is { } missing)
            throw new CommandException(ExitCode.NotFound, $"there is no keyspace '{missing}'");
        if (!target.IsWhole && !manifest.Keyspaces.Contains(target.Keyspace))
            throw new CommandException(ExitCode.NotFound, $"{folder.Path} has no keyspace '{target.Keyspace}'");
    }

    private async Task RequireEmptyAsync(KvClusterMap map, CancellationToken cancellationToken)
    {
        var place = KvRange.Prefix(target.As);
        foreach (var name in target.IsWhole ? map.Ranges.Select(range => range.Keyspace).Distinct() : [target.Into!])
        {
            var there = await client.Keyspace(name).CountAsync(place, cancellationToken).ConfigureAwait(false);
            if (there == 0) continue;
            throw new CommandException(ExitCode.Error,
                target.IsWhole
                    ? $"the cluster is not empty: keyspace '{name}' has {there} keys; --prefix restores a part beside them"
                    : $"keyspace '{name}' has {there} keys that begin with '{target.As}': take another --as");
        }
    }

    private async Task ReadLeasesAsync(CancellationToken cancellationToken)
    {
        foreach (var file in manifest.Files.Where(file => file.Range == 0))
        {
            using var text = new StreamReader(await _files.OpenAsync(file, cancellationToken).ConfigureAwait(false));
            while (await text.ReadLineAsync(cancellationToken).ConfigureAwait(false) is { } line)
            {
                var lease = JsonSerializer.Deserialize(line, BackupJson.Default.BackupLease)!;
                _leases[lease.Lease] = lease;
            }
        }
    }

    private async Task RestoreAsync(BackupFile file, string keyspace, EntryWriter writer,
        CancellationToken cancellationToken)
    {
        await using var text = await _files.OpenAsync(file, cancellationToken).ConfigureAwait(false);
        await foreach (var entry in new EntryReader(text, KeyEncoding.Utf8).ReadAsync(cancellationToken)
            .ConfigureAwait(false))
        {
            if (target.NameOf(entry.Key) is not { } name) continue;
            // Its lease ended while the backup was taken, and so did the key.
            if (entry.Lease is { } lease && !_leases.ContainsKey(lease)) continue;
            if (entry.Lease is not null)
                await GrantAsync(entry.Lease, keyspace, name, cancellationToken).ConfigureAwait(false);
            await writer.AddAsync(entry with { Keyspace = keyspace, Key = name }, cancellationToken)
                .ConfigureAwait(false);
        }
        await writer.FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Gives a lease of the backup a new one in its place, for the time that was left of it.</summary>
    private async Task GrantAsync(string lease, string keyspace, KvBytes near, CancellationToken cancellationToken)
    {
        if (_granted.ContainsKey(lease)) return;
        var left = TimeSpan.FromMilliseconds(_leases[lease].RemainingMs);
        _granted[lease] =
            await client.Leases.GrantUnattendedAsync(left > KvLeases.TimeToLiveMin ? left : KvLeases.TimeToLiveMin,
                new KvLeaseOptions { Keyspace = keyspace, NearKey = near }, cancellationToken).ConfigureAwait(false);
    }

    private KvWriteOptions OptionsOf(EntryLine entry) => new()
    {
        Version = entry.Version, Lease = entry.Lease is null ? KvLeaseId.None : _granted[entry.Lease],
    };
}
