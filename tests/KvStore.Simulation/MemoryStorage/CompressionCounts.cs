namespace KvStore.Simulation.MemoryStorage;

/// <summary>Counts the compressed log files that the record stores of a simulation have read.</summary>
public sealed class CompressionCounts
{
    /// <summary>The number of compressed files that stores have read when they were opened.</summary>
    public long RecoveredFiles { get; set; }
}
