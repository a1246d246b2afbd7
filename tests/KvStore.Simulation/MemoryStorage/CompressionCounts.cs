namespace KvStore.Simulation.MemoryStorage;

/// <summary>Counts how much the stores of a simulation have relied on compressed log files.</summary>
public sealed class CompressionCounts
{
    /// <summary>The number of compressed files that stores have read when they were opened.</summary>
    public long RecoveredFiles { get; set; }
}
