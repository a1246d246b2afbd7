using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>
/// Restores the counters and the numbered jobs of work queues into a prefix that clients may be using. Thread-safe.
/// </summary>
/// <remarks>
/// Until its counter is restored, a queue assigns the ids from 1 again, so new jobs compete with saved ones for the
/// same keys. A saved job is therefore created only if its key is missing, and otherwise gets another id. A counter
/// keeps the higher of its two values.
/// </remarks>
/// <param name="cluster">The target cluster.</param>
/// <param name="marker">Tells whether the restore is resumed.</param>
/// <param name="restoreLock">Provides the fence of the writes that create or raise keys.</param>
/// <param name="progress">Records the written keys.</param>
/// <param name="notices">Receives a warning for each job that gets another id.</param>
internal sealed partial class QueueRestorer(IBackupCluster cluster, RestoreMarker marker, RestoreLock restoreLock,
    RestoreProgress progress, Notices notices)
{
    private const string IdSuffix = "-restored";

    /// <summary>Writes the entries that belong to queues, and returns all others in their order.</summary>
    public async Task<List<BackupEntry>> WriteAsync(string file, List<BackupEntry> batch,
        CancellationToken cancellationToken)
    {
        if (!batch.Exists(MayBelongToQueue)) return batch;
        var isWritten = await Task.WhenAll(batch.Select(entry => TryWriteAsync(file, entry, cancellationToken)))
            .ConfigureAwait(false);
        return [.. batch.Where((_, at) => !isWritten[at])];
    }

    /// <summary>An application's own prefix can precede the keys of its queues.</summary>
    [GeneratedRegex(@"queue/[^/]+/(jobs|jobs\.waiting/[0-9]{20}/[0-9]+)/[0-9]{20}\z")]
    private static partial Regex NumberedJobKey { get; }

    [GeneratedRegex(@"queue/[^/]+/sequence\z")]
    private static partial Regex CounterKey { get; }

    private static bool MayBelongToQueue(BackupEntry entry) =>
        entry is { Lease: null, TimeToLive: null } && entry.Key.Span.IndexOf("queue/"u8) >= 0;

    private async Task<bool> TryWriteAsync(string file, BackupEntry entry, CancellationToken cancellationToken)
    {
        if (!MayBelongToQueue(entry)) return false;
        var key = Encoding.Latin1.GetString(entry.Key.Span);
        try
        {
            if (NumberedJobKey.IsMatch(key))
                return await TryWriteJobAsync(file, entry, cancellationToken).ConfigureAwait(false);
            return CounterKey.IsMatch(key)
                && await TryWriteCounterAsync(file, entry, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (e.Reason
            is KvErrorReason.UniqueViolation or KvErrorReason.NotIndexable or KvErrorReason.NotAnInteger)
        {
            // The key only resembles that of a queue. The caller reports it like any other conflict.
            return false;
        }
    }

    private async Task<bool> TryWriteCounterAsync(string file, BackupEntry counter, CancellationToken cancellationToken)
    {
        if (!long.TryParse(counter.Value.Span, NumberStyles.None, CultureInfo.InvariantCulture, out var saved))
            return false;
        if (!await TryCreateAsync(file, counter with { Version = 1 }, cancellationToken).ConfigureAwait(false))
            await cluster.RaiseAsync(counter.Keyspace, counter.Key, saved, restoreLock.Fence, cancellationToken)
                .ConfigureAwait(false);
        return true;
    }

    private async Task<bool> TryWriteJobAsync(string file, BackupEntry job, CancellationToken cancellationToken)
    {
        if (await TryCreateAsync(file, job, cancellationToken).ConfigureAwait(false)) return true;
        var renamed = job with { Key = (byte[])[.. job.Key.Span, .. Encoding.ASCII.GetBytes(IdSuffix)] };
        if (!await TryCreateAsync(file, renamed, cancellationToken).ConfigureAwait(false)) return false;
        notices.Warn($"a new job has taken the key '{job.Key}' in keyspace '{job.Keyspace}', so the saved job is "
            + $"restored as '{renamed.Key}'");
        return true;
    }

    /// <returns>False if a client has created the key.</returns>
    private async Task<bool> TryCreateAsync(string file, BackupEntry entry, CancellationToken cancellationToken)
    {
        if (await progress.TryCreateAsync(file, [entry], lease: default, cancellationToken).ConfigureAwait(false))
            return true;
        if (!marker.IsResumed) return false;

        var current = await cluster.FindAsync(entry.Keyspace, entry.Key, 0, cancellationToken).ConfigureAwait(false);
        return current is { } found && found.Value == entry.Value;
    }
}
