namespace KvStore.Storage.Scrubbing;

/// <summary>The result of one step of verification.</summary>
/// <param name="Next">Where to continue. It is unchanged if a file was being replaced, so the step is repeated.</param>
/// <param name="Bytes">The number of bytes that were read.</param>
public readonly record struct ScrubStep(long Next, long Bytes)
{
    /// <summary>Returns the result of a final step, after which the target has nothing left to verify.</summary>
    public static ScrubStep Last(long bytes) => new(long.MaxValue, bytes);
}
