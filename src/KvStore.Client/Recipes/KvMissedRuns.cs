namespace KvStore.Client.Recipes;

/// <summary>What a <see cref="KvScheduler"/> does with occurrences that no worker took in time.</summary>
public enum KvMissedRuns
{
    /// <summary>Runs only the most recent occurrence that is due.</summary>
    RunLatest,

    /// <summary>Runs every occurrence, oldest first.</summary>
    RunAll,

    /// <summary>Drops occurrences that are overdue by more than <see cref="KvSchedule.MissedAfter"/>.</summary>
    Skip,
}
