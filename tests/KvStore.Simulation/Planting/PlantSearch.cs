using KvStore.Raft;
using KvStore.Simulation.Consensus;

namespace KvStore.Simulation.Planting;

/// <summary>
/// Tries seeds until a check finds a planted bug or the time limit is reached. It alternates between standalone groups
/// and whole clusters, unless the bug names a workload. The limit is CPU time, so that other load on the machine does
/// not affect it.
/// </summary>
internal static class PlantSearch
{
    public const string Cluster = "cluster";
    /// <summary>
    /// The name of the scenario in which a cluster has more nodes than replicas per group, so that replicas move.
    /// </summary>
    public const string Moves = "moves";
    /// <summary>A prefix for a workload's name that selects a cluster whose ranges move.</summary>
    private const string Moving = "moving-";

    /// <summary>How long faults are injected, in simulated time, in a run of a whole cluster.</summary>
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(40);

    public static PlantFinding? Search(PlantedBug bug, TimeSpan limit, string? world = null)
    {
        var start = Environment.CpuUsage.TotalTime;
        for (var seed = 1; Environment.CpuUsage.TotalTime - start < limit; seed++)
            foreach (var each in WorldsOf(bug, world))
            {
                // A seed that also fails without the planted bug does not prove that the bug is detected.
                if (Find(bug, each, seed) is { } found && Judge(each, seed) is null)
                    return found with { Time = Environment.CpuUsage.TotalTime - start };
                if (Environment.CpuUsage.TotalTime - start >= limit) return null;
            }
        return null;
    }

    /// <summary>Runs one seed, and returns null if it does not reveal the bug.</summary>
    public static PlantFinding? Find(PlantedBug bug, string world, int seed, TimeSpan? duration = null)
    {
        var start = Environment.CpuUsage.TotalTime;
        Plants.Set([bug]);
        try
        {
            var found = Judge(world, seed, duration);
            return found is var (_, check, message)
                ? new PlantFinding(bug, world, seed, check, message, Environment.CpuUsage.TotalTime - start) : null;
        }
        finally
        {
            Plants.Set([]);
        }
    }

    /// <summary>Runs one seed with the active bugs, if any. Returns null if the seed passes.</summary>
    public static (SimulationVerdict Verdict, string Check, string Message)? Judge(string world, int seed,
        TimeSpan? duration = null) => RandomFaults.Kinds.ContainsKey(world)
        ? GroupRun.Find(world, seed) : FindInCluster(seed, world, duration ?? Duration);

    private static IEnumerable<string> WorldsOf(PlantedBug bug, string? asked) =>
        (asked ?? bug.Workload) is { } only ? [only] : RandomFaults.Kinds.Keys.Append(Cluster);

    private static (SimulationVerdict Verdict, string Check, string Message)? FindInCluster(int seed, string world,
        TimeSpan duration)
    {
        // In a name such as "lock+weather+kill", the first part is the workload and the rest are the faults to inject.
        var names = world.Split('+');
        var workload = names[0] == Cluster ? null : names[0];
        var movesRanges = workload?.StartsWith(Moving, StringComparison.Ordinal) is true;
        if (movesRanges) workload = workload![Moving.Length..];
        var outcome = Simulator.Run((ulong)seed, new SimulationOptions
        {
            Duration = duration, Workload = workload == Moves ? null : workload, HasSpareNodes = workload == Moves,
            MovesRanges = movesRanges, OnlyFaults = names[1..],
        });
        if (outcome.Verdict == SimulationVerdict.Passed) return null;
        var message = outcome.Message ?? "";
        return (outcome.Verdict,
            message.Contains(nameof(InvariantViolationException), StringComparison.Ordinal)
                ? "assertion" : outcome.Check ?? "", message);
    }
}
