namespace KvStore.Protocol.Surveys;

/// <param name="Ahead">How far a node's wall clock is ahead of the caller's.</param>
/// <param name="Error">The largest possible error of <paramref name="Ahead"/>, which is half the round trip.</param>
internal readonly record struct ClockReading(TimeSpan Ahead, TimeSpan Error);
