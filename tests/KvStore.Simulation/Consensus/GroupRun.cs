using KvStore.Raft;

namespace KvStore.Simulation.Consensus;

/// <summary>
/// Runs one seed of a standalone Raft group, with membership changes and with message and buffer limits of a few
/// hundred bytes. Such groups go through hundreds of elections in the time that one simulation of a whole cluster
/// takes.
/// </summary>
internal static class GroupRun
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(5);

    /// <exception cref="ConsensusViolationException">A check found a violation.</exception>
    /// <exception cref="NoProgressException">The group made no progress after the faults had ended.</exception>
    /// <exception cref="InvariantViolationException">An assertion in the production code failed.</exception>
    public static RandomCluster Run(string kind, int seed)
    {
        var cluster = new RandomCluster(seed, RandomFaults.Kinds[kind]);
        cluster.Run(Duration);
        cluster.HealAndRequireProgress();
        cluster.Checker.CheckLogs();
        return cluster;
    }

    /// <summary>Returns the failed check and its message, or null if the seed passed.</summary>
    public static (SimulationVerdict Verdict, string Check, string Message)? Find(string kind, int seed)
    {
        try
        {
            Run(kind, seed);
            return null;
        }
        catch (ConsensusViolationException violation)
        {
            return (SimulationVerdict.Wrong, "group", violation.Message);
        }
        catch (NoProgressException stuck)
        {
            return (SimulationVerdict.Stuck, "liveness", stuck.Message);
        }
        catch (InvariantViolationException broken)
        {
            return (SimulationVerdict.Wrong, "assertion", broken.Message);
        }
    }
}
