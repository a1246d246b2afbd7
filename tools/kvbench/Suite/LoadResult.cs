namespace KvStore.Bench.Suite;

/// <summary>What a <see cref="LoadDriver"/> measured. Latencies are in milliseconds.</summary>
/// <param name="Fault">The first failure, or null if every operation succeeded.</param>
internal sealed record LoadResult(long Operations, double PerSecond, double P50, double P99, double P999,
    double Longest, string? Fault)
{
    /// <summary>The CPU time of all servers per operation, if <see cref="ServerCpu"/> measured the load.</summary>
    public double ServerMicroseconds { get; init; }

    public Throughput Throughput => new(PerSecond, ServerMicroseconds);

    /// <exception cref="BenchException">An operation failed.</exception>
    public LoadResult RequireSuccess() => Fault is null ? this : throw new BenchException(Fault);
}
