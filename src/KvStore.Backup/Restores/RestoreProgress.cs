using System.Collections;
using System.Security.Cryptography;
using System.Text.Json;
using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>
/// Records which lines of the backup's files are restored, so that a resumed restore does not bring back a key that a
/// client has deleted since. Each write of the restore adds one record (docs/internals/formats/backup.md).
/// </summary>
/// <remarks>
/// A transaction cannot span keyspaces, so the records of a prefix are stored in its keyspace and committed together
/// with their keys. The bulk loads of a whole cluster are not transactions, so their records follow them, in the
/// keyspace "system", and <see cref="RestoreRole"/> keeps clients out. Thread-safe after <see cref="LoadAsync"/>.
/// </remarks>
internal sealed class RestoreProgress(IBackupCluster cluster, RestoreTarget target, RestoreMarker marker,
    RestoreLock restoreLock)
{
    private const string Prefix = "restore.kvstore-progress/";
    private const int HashDigits = 16;

    private static readonly KvBytes PrefixBytes = Prefix;

    /// <summary>The records of all restores into this target. The name is hashed, because it may be long.</summary>
    private readonly string _folder =
        $"{Prefix}{Convert.ToHexStringLower(SHA256.HashData(((KvBytes)marker.Key).Span))[..HashDigits]}/";

    /// <summary>The lines that earlier runs have restored, by the name of their file.</summary>
    private readonly Dictionary<string, BitArray> _restored = [];

    private string? _prefix;
    private bool _isAtomic;
    private long _skipped;

    /// <summary>The number of keys that <see cref="CountIfRestored"/> has selected.</summary>
    public long SkippedKeys => Interlocked.Read(ref _skipped);

    private IEnumerable<string> Keyspaces => new[] { RestoreMarker.Keyspace, target.Into }.OfType<string>().Distinct();

    /// <summary>Whether a key is a record, which a backup contains if it was taken during a restore.</summary>
    public static bool IsRecord(KvBytes key) => key.Span.StartsWith(PrefixBytes.Span);

    /// <summary>Reads the records of earlier runs, whose writes must have been fenced.</summary>
    public async Task LoadAsync(CancellationToken cancellationToken)
    {
        // The marker's revision excludes the records of a restore that the user has abandoned.
        var revision = await marker.ReadCreateRevisionAsync(cancellationToken).ConfigureAwait(false);
        _prefix = FormattableString.Invariant($"{_folder}{revision}/");
        _isAtomic = !target.IsWholeCluster && !await IsRefusedByIndexAsync(cancellationToken).ConfigureAwait(false);

        foreach (var keyspace in Keyspaces)
            await foreach (var record in cluster.ScanAsync(keyspace, _prefix, cancellationToken).ConfigureAwait(false))
                Remember(record);
    }

    /// <summary>Counts an entry if an earlier run has restored it, and returns whether it has.</summary>
    public bool CountIfRestored(string file, BackupEntry entry)
    {
        if (!_restored.TryGetValue(file, out var lines) || entry.Line >= lines.Length || !lines[entry.Line])
            return false;

        Interlocked.Increment(ref _skipped);
        return true;
    }

    /// <summary>Creates keys of one file together with their record, or returns false if one of them exists.</summary>
    public async Task<bool> TryCreateAsync(string file, IReadOnlyList<BackupEntry> entries, KvLeaseId lease,
        CancellationToken cancellationToken)
    {
        var isCreated = await cluster.TryCreateAllAsync(entries[0].Keyspace, [.. entries.Select(EntryWriter.ToLoad)],
            lease, _isAtomic ? RecordOf(file, entries) : null, restoreLock.Fence, cancellationToken)
            .ConfigureAwait(false);

        if (isCreated && !_isAtomic) await RecordAsync(file, entries, cancellationToken).ConfigureAwait(false);
        return isCreated;
    }

    /// <summary>Records keys of one file that have already been written.</summary>
    public Task RecordAsync(string file, IReadOnlyList<BackupEntry> entries, CancellationToken cancellationToken)
    {
        var record = RecordOf(file, entries);
        return cluster.PutAsync(RestoreMarker.Keyspace, record.Key, record.Value,
            new KvWriteOptions { Fence = restoreLock.Fence }, cancellationToken);
    }

    /// <summary>Deletes the records. The marker must already state that all keys are written.</summary>
    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        foreach (var keyspace in Keyspaces)
            await cluster.DeletePrefixAsync(keyspace, _folder, restoreLock.Fence, cancellationToken)
                .ConfigureAwait(false);
    }

    /// <summary>A record is JSON, but an index of the whole keyspace may require a field that it lacks.</summary>
    private async Task<bool> IsRefusedByIndexAsync(CancellationToken cancellationToken)
    {
        var map = await cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        var indexes = map.Keyspaces.Where(keyspace => keyspace.Name == target.Into).SelectMany(each => each.Indexes);
        return indexes.Any(index =>
            PrefixBytes.Span.StartsWith(index.Prefix.Span) && index.Fields.Any(field => field.IsRequired));
    }

    private KvLoadEntry RecordOf(string file, IReadOnlyList<BackupEntry> entries)
    {
        List<int> bounds = [];
        foreach (var line in entries.Select(entry => entry.Line).Order())
        {
            if (bounds is [.., var end] && end == line) bounds[^1]++;
            else bounds.AddRange(line, line + 1);
        }

        var lines = new RestoredLines(file, bounds);
        var value = JsonSerializer.SerializeToUtf8Bytes(lines, BackupJson.Default.RestoredLines);
        return new KvLoadEntry(FormattableString.Invariant($"{_prefix}{file}/{bounds[0]}"), value);
    }

    private void Remember(KvEntry record)
    {
        var (file, bounds) = RestoredLines.Parse(record);
        if (!_restored.TryGetValue(file, out var lines)) _restored[file] = lines = new BitArray(0);

        lines.Length = Math.Max(lines.Length, bounds[^1]);
        for (var at = 0; at < bounds.Count; at += 2)
            for (var line = bounds[at]; line < bounds[at + 1]; line++) lines[line] = true;
    }
}
