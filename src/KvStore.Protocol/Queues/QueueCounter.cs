namespace KvStore.Protocol.Queues;

/// <summary>Counts the jobs of a work queue by their state, for the SDK, the console and the metrics.</summary>
internal sealed class QueueCounter(IQueueReader store, QueueKeys keys)
{
    /// <summary>
    /// The number of keys per page of the search for running jobs. Workers take only the oldest 1,024 jobs that have
    /// not started, so the search ends at the first page without a started job.
    /// </summary>
    public const int StartedPageKeys = 1024;

    /// <summary>Like <see cref="CountAsync"/>, but also counts the running jobs, which needs a scan.</summary>
    public async Task<QueueCounts?> CountWithRunningAsync(DateTimeOffset now, CancellationToken cancellationToken)
    {
        if (await CountAsync(now, cancellationToken).ConfigureAwait(false) is not { } counts) return null;
        if (counts.Ready == 0) return counts;
        var running = await CountRunningAsync(QueueInterval.Under(keys.Ready), cancellationToken).ConfigureAwait(false)
            + await CountRunningAsync(QueueInterval.Between(keys.Waiting, keys.FirstDelayed(now)), cancellationToken)
                .ConfigureAwait(false);
        return counts with { Running = Math.Min(running, counts.Ready) };
    }

    /// <summary>Returns null if no job was ever enqueued.</summary>
    public async Task<QueueCounts?> CountAsync(DateTimeOffset now, CancellationToken cancellationToken)
    {
        var due = QueueInterval.Between(keys.Waiting, keys.FirstDelayed(now));
        QueueInterval[] intervals =
        [
            QueueInterval.Under(keys.Ready), due, QueueInterval.Under(keys.Waiting) with { Start = due.End },
            QueueInterval.Under(keys.Failed), QueueInterval.OfKey(keys.Sequence),
        ];
        var counts = await store.CountEachAsync(intervals, cancellationToken).ConfigureAwait(false);
        // A dead letter has two keys.
        return counts.Sum() == 0 ? null : new QueueCounts(counts[0] + counts[1], counts[2], counts[3] / 2);
    }

    /// <summary>Returns the jobs that have been started and whose locks are held, or cannot be read.</summary>
    public async Task<List<QueueEntry>> FindRunningAsync(IEnumerable<QueueEntry> jobs,
        CancellationToken cancellationToken)
    {
        var started = jobs.Where(job => job.Version > 1 && keys.ParseJob(job.KeyText) is not null).ToList();
        return started.Count > 0
            && await store.FindHeldAsync(keys, started.ConvertAll(LockOf), cancellationToken).ConfigureAwait(false)
                is { } held
            ? started.FindAll(job => held.Contains(LockOf(job))) : started;

        string LockOf(QueueEntry job) => keys.Ready + keys.ParseJob(job.KeyText)!.Value.Id;
    }

    private async Task<long> CountRunningAsync(QueueInterval within, CancellationToken cancellationToken)
    {
        for (var total = 0L; ;)
        {
            var page = await store.ListKeysAsync(within, StartedPageKeys, cancellationToken).ConfigureAwait(false);
            total += (await FindRunningAsync(page, cancellationToken).ConfigureAwait(false)).Count;
            if (page.Count < StartedPageKeys || !page.Exists(job => job.Version > 1)) return total;
            within = within.After(page[^1].Key);
        }
    }
}
