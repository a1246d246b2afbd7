namespace KvStore.Bench.Suite.Production;

/// <summary>One measured replica copy, range move or restore.</summary>
/// <param name="Slowdown">
/// The p99 latency of concurrent puts as a multiple of their p99 without maintenance, or null if no puts ran.
/// </param>
internal sealed record Transfer(string Name, TimeSpan Time, double? Slowdown);
