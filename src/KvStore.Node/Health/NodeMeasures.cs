namespace KvStore.Node.Health;

/// <summary>The measures by which nodes are compared.</summary>
/// <param name="Sync">The time to make a batch of the log durable, or null if it is unknown.</param>
/// <param name="SchedulingDelay">The mean time for which a request that arrives at a random moment waits for the
/// process to run. It excludes the pauses of the garbage collector.</param>
/// <param name="RoundTrip">The round trip to the nearest node of the same region, or null if it is unknown.</param>
/// <param name="Cpu">The fraction of its cores that the process uses.</param>
internal readonly record struct NodeMeasures(TimeSpan? Sync, TimeSpan SchedulingDelay, TimeSpan? RoundTrip = null,
    double Cpu = 0);
