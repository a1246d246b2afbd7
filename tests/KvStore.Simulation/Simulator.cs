using KvStore.Simulation.Membership;
using KvStore.Simulation.QuorumLoss;
using KvStore.Simulation.Running;

namespace KvStore.Simulation;

/// <summary>
/// Runs whole clusters on this thread, one seed at a time. The same seed and options give the same outcome and the same
/// trace.
/// </summary>
public static class Simulator
{
    /// <summary>Runs one seed to its end or to the first violation.</summary>
    public static SimulationOutcome Run(ulong seed, SimulationOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (IsMembership(seed, options)) return new MembershipRun(seed, options).Run();
        if (options.Workload == QuorumLossRun.Name)
        {
            using var loss = new QuorumLossRun(seed, options);
            return loss.Run();
        }
        using var run = new SimulationRun(seed, options);
        return run.Run();
    }

    /// <summary>
    /// Whether to run <c>MembershipRun</c>, the small simulation of membership changes in one group, instead of a whole
    /// cluster. With the default options, every eighth seed does so.
    /// </summary>
    private static bool IsMembership(ulong seed, SimulationOptions options) =>
        options.Workload is null
            ? seed % MembershipEvery == 0 && !options.MovesRanges && !options.HasRegions
            : options.Workload == MembershipRun.Name;

    private const ulong MembershipEvery = 8;
}
