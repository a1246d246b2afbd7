using KvStore.Shared.Errors;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// The jobs that workers skip for a while, because their keys are corrupt. Such a job stays stored until its key is
/// repaired, or an operator accepts its loss. Thread-safe.
/// </summary>
internal sealed class UnreadableJobs(TimeProvider time)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<(KvBytes Key, ulong Revision), long> _failedAt = [];

    /// <summary>Whether a call has had no effect because of a key that the replicas cannot repair.</summary>
    public static bool IsCauseOf(KvException error) => !error.OutcomeUnknown && UnreadableKeys.IsLost(error.Message);

    public void Add(JobCandidate job)
    {
        lock (_gate)
        {
            foreach (var (identity, failedAt) in _failedAt)
                if (!IsRecent(failedAt)) _failedAt.Remove(identity);

            // The copy does not keep the page of the scan in memory.
            _failedAt[(job.Entry.Key.ToArray(), job.Entry.ModRevision)] = time.GetTimestamp();
        }
    }

    public bool Contains(JobCandidate job)
    {
        lock (_gate) return _failedAt.TryGetValue(job.Identity, out var failedAt) && IsRecent(failedAt);
    }

    private bool IsRecent(long failedAt) => time.GetElapsedTime(failedAt) < RetryInterval;
}
