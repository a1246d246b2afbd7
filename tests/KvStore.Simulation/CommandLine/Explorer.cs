using KvStore.Simulation.CrossGroup;

namespace KvStore.Simulation.CommandLine;

/// <summary>Runs seeds one after the other until enough are done or one fails.</summary>
internal sealed class Explorer(TextWriter output)
{
    /// <summary>One in this many runs is repeated, and both traces must be equal.</summary>
    private const int TwiceEvery = 100;

    /// <summary>
    /// The position of the first run that is repeated. Repeating the very first run would double the cost of the
    /// shortest explorations.
    /// </summary>
    private const int FirstRepeated = 2;

    public SimulationVerdict Run(ulong from, Limits limits, SimulationOptions options)
    {
        var totals = new Totals();
        var verdict = SimulationVerdict.Passed;
        for (var seed = from; verdict == SimulationVerdict.Passed && !limits.Reached(totals); seed++)
        {
            var outcome = Simulator.Run(seed, options);
            totals.Add(outcome);
            verdict = outcome.Verdict;
            if (verdict != SimulationVerdict.Passed) output.WriteLine(outcome);
            else if (options.Trace is null && (seed - from) % TwiceEvery == FirstRepeated
                && Difference(outcome, Simulator.Run(seed, options)) is { } difference)
            {
                output.WriteLine(difference);
                verdict = SimulationVerdict.Wrong;
            }
        }
        output.WriteLine(totals);
        return verdict;
    }

    /// <summary>Returns null if the two runs of a seed were identical.</summary>
    public static string? Difference(SimulationOutcome one, SimulationOutcome other)
    {
        if (one.TraceHash == other.TraceHash && one.Verdict == other.Verdict) return null;
        var second = 0;
        while (second < Math.Min(one.TraceSeconds.Count, other.TraceSeconds.Count)
            && one.TraceSeconds[second] == other.TraceSeconds[second])
            second++;
        return $"seed {one.Seed}: two runs differ from simulated second {second} on ({one.TraceHash:x16} and "
            + $"{other.TraceHash:x16})\n  replay: {one.Replay}";
    }
}

/// <summary>The limits on seeds, real time and simulated time that stop the exploration. Null means no limit.</summary>
internal readonly record struct Limits(ulong? Runs, TimeSpan? Time, TimeSpan? Simulated)
{
    /// <summary>The exploration stops after this many cross-group commits.</summary>
    public ulong? Commits { get; init; }

    public bool Reached(Totals totals) =>
        (ulong)totals.Seeds >= Runs || totals.Elapsed >= Time || totals.Simulated >= Simulated
        || (ulong)totals.CountOf(CrossGroupCaller.Commits) >= Commits;
}
