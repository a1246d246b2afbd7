namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>The state in which a worker leaves a job when it releases the job's lock.</summary>
internal enum JobReleaseReason
{
    /// <summary>The job may still exist, so the lock has to be free immediately.</summary>
    Kept,

    /// <summary>The job is unfinished and unchanged, so no watch announces that it is available again.</summary>
    Returned,

    /// <summary>The job no longer exists, so the lock can remain until its lease is revoked.</summary>
    Deleted,
}
