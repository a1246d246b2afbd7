namespace KvStore.Bench.Suite;

/// <summary>A cluster or a program that the benchmark needs has failed.</summary>
internal sealed class BenchException(string message) : Exception(message);
