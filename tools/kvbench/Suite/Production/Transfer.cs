namespace KvStore.Bench.Suite.Production;

/// <summary>One measured replica copy, range move or restore.</summary>
/// <param name="Slowdown">The p99 of concurrent puts as a multiple of the usual, or null on an idle cluster.</param>
internal sealed record Transfer(string Name, TimeSpan Time, double? Slowdown);
