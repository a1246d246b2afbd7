namespace KvStore.Storage.Scrubbing;

/// <summary>
/// Stored data that can be verified in small steps while it is in use. Verification reads the disk, not the copies in
/// memory or in the page cache. A target is used by one thread at a time.
/// </summary>
public interface IScrubTarget
{
    /// <summary>
    /// The position at which the currently durable data ends. A pass that reaches it has verified everything.
    /// </summary>
    long End { get; }

    /// <summary>Verifies the next few megabytes. Data that was deleted in the meantime is skipped.</summary>
    /// <param name="position">Zero, or the <see cref="ScrubStep.Next"/> of an earlier step.</param>
    /// <exception cref="CorruptFileException">The data is corrupt.</exception>
    /// <exception cref="IOException">The check could not be performed, so the data may still be intact.</exception>
    ScrubStep Verify(long position);

    /// <summary>A position at or before the given one that is still valid after a restart.</summary>
    long ResumePoint(long position) => position;
}
