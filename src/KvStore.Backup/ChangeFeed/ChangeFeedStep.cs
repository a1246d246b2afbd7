using KvStore.Backup.Continuous;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Following;
using KvStore.Client;

namespace KvStore.Backup.ChangeFeed;

/// <summary>Reads one file, and returns its events, which are parsed lazily. It may be repeated.</summary>
internal delegate Task<IEnumerable<KvChangeFeedEvent>> EventSource(CancellationToken cancellationToken);

/// <summary>
/// The events between two checkpoints of a change feed. They are selected by their dates, so they consist of whole
/// transactions (see <see cref="Restores.RecoveryPointFilter"/>). The dates of a key's writes never decrease, so each
/// key's events stay in order.
/// </summary>
/// <param name="backup">The location.</param>
/// <param name="start">The scope, and what the first step of a feed adds or leaves out.</param>
/// <param name="parts">The segments, oldest log first.</param>
/// <param name="until">The step has the writes before this Unix second.</param>
internal sealed class ChangeFeedStep(FollowedBackup backup, ChangeFeedStart start, List<LogPart> parts, long until)
{
    private readonly ChangeFeedScope _scope = start.Scope;

    public long Until => until;

    /// <summary>Whether the step begins with the stored state.</summary>
    public bool IsLoad => start.StoredState is not null;

    public SegmentManifest Last => parts[^1].Last;

    /// <summary>The first segment with events for a later step. It is known once all events have been read.</summary>
    public long? FirstUnfinishedSegment { get; private set; }

    /// <summary>Lists the files. They may be read concurrently, but their events must be enumerated in order.</summary>
    public IEnumerable<EventSource> ListSources()
    {
        if (start.StoredState is { } state)
        {
            var ranges = state.Manifest.Ranges.Where(_scope.Overlaps).Select(range => range.Range).ToHashSet();
            foreach (var file in state.Manifest.Files.Where(file => ranges.Contains(file.Range)))
                yield return token => ReadStoredKeysAsync(state, file, token);
        }

        foreach (var part in parts)
        {
            var key = part.Reader.Log.Files.UnwrapKey(part.Last, backup.UserKey);
            foreach (var number in part.Numbers) yield return token => ReadSegmentAsync(part, number, key, token);
        }
    }

    private static KvChangeFeedEvent EventOf(BackupEntry entry, ulong revision, DateTimeOffset? time,
        KvDeletionCause cause = KvDeletionCause.None) =>
        new(entry.Version == 0 ? KvWatchEventKind.Delete : KvWatchEventKind.Put, entry.Key, entry.Value)
        {
            Version = entry.Version,
            Revision = revision,
            Time = time,
            Expires = entry.Expires,
            Lease = entry.LeaseId,
            Cause = cause,
        };

    private async Task<IEnumerable<KvChangeFeedEvent>> ReadStoredKeysAsync(FullBackupReader state, BackupFile file,
        CancellationToken cancellationToken)
    {
        try
        {
            return (await state.ReadEntriesAsync(file, cancellationToken).ConfigureAwait(false))
                .Where(entry => _scope.Includes(entry.Key)).Select(entry => EventOf(entry, revision: 0, time: null));
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            if (await state.IsPrunedAsync(cancellationToken).ConfigureAwait(false))
                throw ChangeFeedErrors.StoredStatePruned();
            throw;
        }
    }

    private async Task<IEnumerable<KvChangeFeedEvent>> ReadSegmentAsync(LogPart part, long number, BackupKey? key,
        CancellationToken cancellationToken)
    {
        try
        {
            var (segment, content) =
                await part.Reader.LoadAsync(number, HasWrites, cancellationToken).ConfigureAwait(false);
            return content is null ? [] : SelectEvents(part, segment, content, key);
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            await ChangeFeedErrors.ThrowIfPrunedAsync(backup, part.Reader.Log, number, cancellationToken)
                .ConfigureAwait(false);
            throw;
        }

        bool HasWrites(SegmentManifest segment) =>
            segment.Ranges.Exists(range => range.Through > range.After && _scope.Overlaps(range));
    }

    private IEnumerable<KvChangeFeedEvent> SelectEvents(LogPart part, SegmentManifest segment,
        BackupFileContent content, BackupKey? key)
    {
        var from = start.FirstSecond ?? part.Cursor.FirstSecondIn(segment.Number);
        var stored = FindStoredRevisions(segment);

        foreach (var write in LoggedWrite.ReadAll(content, key, _scope.Keyspace, stored.ContainsKey))
        {
            var isNew = write.Second >= from && write.Revision > stored[write.Range].Of(write.Entry.Key);
            if (!isNew || !_scope.Includes(write.Entry.Key)) continue;

            if (write.Second < until)
                yield return EventOf(write.Entry, write.Revision, DateTimeOffset.FromUnixTimeSeconds(write.Second),
                    write.Cause);
            else if (part == parts[^1]) FirstUnfinishedSegment ??= segment.Number;
            else
                throw Corruption.Of(part.Reader.Log.Files.PathOf(segment.File.Name),
                    "it has a write that is later than its log claims");
        }
    }

    /// <summary>Maps each range of the scope to the revisions whose writes the stored state already has.</summary>
    private Dictionary<ulong, BaseRevisions> FindStoredRevisions(SegmentManifest segment)
    {
        var ranges = segment.Ranges.Where(_scope.Overlaps).DistinctBy(range => range.Range).ToList();
        var stored = RangeLayouts.Overlaps(ranges, start.StoredState?.Manifest.Ranges ?? [])
            .ToLookup(pair => pair.One.Range, pair => pair.Other);

        return ranges.ToDictionary(
            range => range.Range, range => new BaseRevisions(range.Keyspace, stored[range.Range]));
    }
}
