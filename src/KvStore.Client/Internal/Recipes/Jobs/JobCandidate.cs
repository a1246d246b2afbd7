namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// A job that a scan or a watch has found and that a worker may try to start. Another worker may have taken the job in
/// the meantime.
/// </summary>
/// <param name="Entry">The key that lists the job.</param>
/// <param name="LockName">The name of the lock that a worker holds while it runs the job. All SDK releases use the same
/// name.</param>
/// <param name="Due">The earliest time at which the job may start.</param>
/// <param name="IsStarted">Whether a worker has started an attempt at the job. That attempt is still running only if
/// the job's lock is held.</param>
internal sealed record JobCandidate(KvEntry Entry, string LockName, DateTimeOffset Due, bool IsStarted)
{
    /// <summary>Identifies the job in this state. Starting or moving the job changes the value.</summary>
    public (KvBytes Key, ulong Revision) Identity => (Entry.Key, Entry.ModRevision);

    /// <summary>
    /// Orders jobs of different lists: the revision at which the job was stored, or 0 if it was put back and keeps its
    /// place in front. The values of different ranges are unrelated.
    /// </summary>
    public ulong Arrival { get; init; }

    /// <summary>The value of <see cref="SearchHistory.Streak"/> once this job has been tried.</summary>
    public int Streak { get; init; }

    /// <summary>Whether the scan had to omit the value, so that the job may have been started after all.</summary>
    public bool LacksValue { get; init; }

    /// <summary>Whether <see cref="IJobSource{TJob}.LoadAsync"/> has prepared the candidate.</summary>
    public bool IsLoaded { get; init; }

    /// <summary>
    /// The entry that stores the job itself. It is set only if <see cref="Entry"/> is an index entry that refers to the
    /// job.
    /// </summary>
    public KvEntry? Record { get; init; }
}
