namespace KvStore.Node;

/// <summary>Settings of the background verification of stored data.</summary>
/// <param name="Interval">The time from the start of one pass to the start of the next. If it is zero, passes run only
/// on request.</param>
/// <param name="BytesPerSecondMax">Limits the rate at which a pass reads.</param>
public sealed record ScrubOptions(TimeSpan Interval, long BytesPerSecondMax);
