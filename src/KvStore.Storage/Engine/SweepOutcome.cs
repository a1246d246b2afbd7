namespace KvStore.Storage.Engine;

/// <summary>The result of one step of a <see cref="LogSweep"/>.</summary>
public enum SweepOutcome
{
    /// <summary>The step has freed nothing. It may succeed after a checkpoint, or with more disk space.</summary>
    Blocked,

    /// <summary>The next step can follow at once.</summary>
    Advanced,

    /// <summary>A checkpoint should precede the next step, usually to delete the file that is now empty.</summary>
    NeedsCheckpoint,

    /// <summary>The compaction pass over the log has finished. The next checkpoint makes its result durable.</summary>
    Completed,
}
