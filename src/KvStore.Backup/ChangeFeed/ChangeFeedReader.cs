using System.Runtime.CompilerServices;
using KvStore.Backup.Concurrency;
using KvStore.Backup.Following;
using KvStore.Backup.Progress;

namespace KvStore.Backup.ChangeFeed;

/// <summary>
/// Runs one change feed: it finds the start, and then returns the events of one step after another, each followed by a
/// checkpoint. Its memory holds a few compressed files and one batch, however large a step is.
/// </summary>
internal sealed class ChangeFeedReader(FollowedBackup backup, KvChangeFeedOptions options, TimeProvider time,
    Notices notices)
{
    private const int FilesAtOnce = 4;
    private const int BatchEventsMax = 1000;
    private const int BatchBytesMax = 1 << 20;

    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private string? _warning;

    public async IAsyncEnumerable<KvChangeFeedBatch> ReadAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var start = await FindStartAsync(cancellationToken).ConfigureAwait(false);
        var steps = new StepFinder(backup, start, options.Follow ? backup.SearchInterval : TimeSpan.Zero, time, Warn);

        while (await FindStepAsync(steps, cancellationToken).ConfigureAwait(false) is { } step)
        {
            var (events, bytes) = (new List<KvChangeFeedEvent>(), 0L);
            var resets = step.IsLoad;
            await foreach (var file in ReadFilesAsync(step, cancellationToken).ConfigureAwait(false))
            {
                foreach (var change in file)
                {
                    events.Add(change);
                    bytes += change.Key.Length + change.Value.Length;
                    if (events.Count < BatchEventsMax && bytes < BatchBytesMax) continue;

                    cancellationToken.ThrowIfCancellationRequested();
                    yield return new KvChangeFeedBatch(events, Checkpoint: null) { Reset = resets };
                    (events, bytes, resets) = ([], 0, false);
                }
            }

            _warning = null;
            yield return new KvChangeFeedBatch(events, steps.Complete(step)) { Reset = resets };
        }
    }

    /// <summary>Failures of the storage are not retried, because they usually indicate a wrong setting.</summary>
    private async Task<ChangeFeedStart> FindStartAsync(CancellationToken cancellationToken)
    {
        var finder = new StartFinder(backup, options, notices with { Warn = Warn });
        while (true)
        {
            if (await finder.FindAsync(cancellationToken).ConfigureAwait(false) is { } start) return start;
            if (!options.Follow) throw ChangeFeedErrors.NoContinuousBackup(backup);

            Warn($"waiting, because {backup.Path} has no continuous backup with a recovery point yet");
            await Task.Delay(5 * backup.PollInterval, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns null if the feed has caught up and does not follow.</summary>
    private async Task<ChangeFeedStep?> FindStepAsync(StepFinder steps, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var step = await RetryAsync(steps.FindAsync, cancellationToken).ConfigureAwait(false);
            if (step is not null || !options.Follow) return step;

            await Task.Delay(backup.PollInterval, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>A file is read completely before its first event is returned, so a retry repeats no event.</summary>
    private IAsyncEnumerable<IEnumerable<KvChangeFeedEvent>> ReadFilesAsync(ChangeFeedStep step,
        CancellationToken cancellationToken) =>
        Prefetch.InOrderAsync(step.ListSources(), FilesAtOnce,
            (source, token) => RetryAsync(source.Invoke, token), cancellationToken);

    private async Task<T> RetryAsync<T>(Func<CancellationToken, Task<T>> read, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await read(cancellationToken).ConfigureAwait(false);
            }
            // An object store denies access for a while when its credentials or policies are replaced.
            catch (Exception e)
                when (options.Follow && e is IOException or KvBackupException { Error: KvBackupError.PermissionDenied })
            {
                Warn($"{e.Message}; trying again");
            }

            await Task.Delay(RetryPause, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Reports a problem once for as long as it lasts.</summary>
    private void Warn(string message)
    {
        if (Interlocked.Exchange(ref _warning, message) != message) notices.Warn(message);
    }
}
