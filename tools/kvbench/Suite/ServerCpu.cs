using System.Diagnostics;

namespace KvStore.Bench.Suite;

/// <summary>
/// Measures the CPU time of a cluster's servers. The client shares their cores, so a rate alone understates the
/// difference between two systems.
/// </summary>
internal static class ServerCpu
{
    public static TimeSpan TimeOf(IEnumerable<Process> nodes) =>
        nodes.Aggregate(TimeSpan.Zero, (sum, node) => sum + node.TotalProcessorTime);

    public static TimeSpan CpuTime(this IServers servers) => TimeOf(servers.Nodes());

    /// <summary>Runs a load, and adds the servers' CPU time per operation to its result.</summary>
    public static async Task<LoadResult> MeasureAsync(this IServers servers, Func<Task<LoadResult>> load)
    {
        var before = servers.CpuTime();
        var result = await load();
        return result with { ServerMicroseconds = (servers.CpuTime() - before).TotalMicroseconds / result.Operations };
    }

    /// <summary>Returns the arguments with which <c>kvbench</c> loads a target and reports its CPU time.</summary>
    public static string[] TargetArguments(this IServers servers, string target) =>
        ["--target", target, "--server-pids", string.Join(',', servers.Nodes().Select(node => node.Id))];
}
