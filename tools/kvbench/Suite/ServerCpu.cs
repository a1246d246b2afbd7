using System.Diagnostics;
using System.Globalization;

namespace KvStore.Bench.Suite;

/// <summary>
/// Measures the CPU time of a cluster's servers. The client shares their cores, so a rate alone understates the
/// difference between two systems.
/// </summary>
internal static class ServerCpu
{
    /// <summary>
    /// The index of <c>utime</c> among the fields that follow the process name in /proc/PID/stat, and the length of the
    /// clock tick in which it is counted.
    /// </summary>
    private const int FirstTimeField = 11, MillisecondsPerTick = 10;

    /// <summary>
    /// Returns the total CPU time of the processes. It includes their exited child processes, such as those that
    /// rewrite Valkey's log.
    /// </summary>
    public static TimeSpan TimeOf(IEnumerable<Process> nodes) => TimeSpan.FromMilliseconds(MillisecondsPerTick * nodes
        .SelectMany(node => File.ReadAllText($"/proc/{node.Id}/stat").Split(") ")[^1].Split(' ')
            .Skip(FirstTimeField).Take(4))
        .Sum(ticks => long.Parse(ticks, CultureInfo.InvariantCulture)));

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
