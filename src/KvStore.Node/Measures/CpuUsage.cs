namespace KvStore.Node.Measures;

/// <summary>A reading of the CPU time of a node's process.</summary>
/// <param name="PerCore">The total CPU time, divided by the number of processors.</param>
/// <param name="Paused">The total time for which the garbage collector has paused the process.</param>
/// <param name="Processors">The processors of the process. The runtime rounds a CPU quota up.</param>
/// <param name="OwnCores">The cores that it can keep busy, which a CPU quota can make a fraction.</param>
internal readonly record struct CpuUsage(TimeSpan PerCore, TimeSpan Paused, int Processors, double OwnCores)
{
    /// <summary>Returns for how long since an earlier reading the node had no CPU capacity to spare.</summary>
    /// <remarks>
    /// A collection runs on one core and stops all others, so its pause counts in full. By CPU time alone, a saturated
    /// node with many cores would appear to be mostly idle.
    /// </remarks>
    /// <param name="earlier">The earlier reading.</param>
    /// <param name="nodesOnMachine">The nodes among which the processors are divided.</param>
    public TimeSpan BusySince(CpuUsage earlier, int nodesOnMachine)
    {
        var paused = Paused - earlier.Paused;
        var collecting = paused * Math.Min(1, OwnCores);
        var workPerCore = PerCore - earlier.PerCore - collecting / Processors;
        var processorsPerOwnCore = Math.Max(nodesOnMachine, Processors / OwnCores);
        return workPerCore > TimeSpan.Zero ? paused + workPerCore * processorsPerOwnCore : paused;
    }
}
