namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>A job as a scan or a watch has shown it. Another worker may have taken it since.</summary>
/// <param name="Entry">The key that lists the job.</param>
/// <param name="LockName">The lock that a worker of any release holds while it runs the job.</param>
/// <param name="Due">The earliest time at which the job may start.</param>
/// <param name="IsStarted">Whether an attempt has started. Only the lock shows whether it is still running.</param>
internal sealed record JobCandidate(KvEntry Entry, string LockName, DateTimeOffset Due, bool IsStarted)
{
    /// <summary>Whether <see cref="IJobSource{TJob}.LoadAsync"/> has prepared the candidate.</summary>
    public bool IsLoaded { get; init; }

    /// <summary>The job's own key, if <see cref="Entry"/> belongs to an index.</summary>
    public KvEntry? Record { get; init; }
}
