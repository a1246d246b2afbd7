namespace KvStore.Simulation.Planting;

/// <summary>
/// Requires that a run of the gate finds each planted bug. The gate itself shows that the run passes without the bug.
/// </summary>
/// <param name="find">Makes a run with a bug, and returns the failure, or null if the run has passed.</param>
internal sealed class PinCheck(Gate gate, Func<PlantedBug, GateRun, Task<string?>> find, TextWriter output)
{
    private const string Rewrite = "tests/scripts/planted-bugs.sh --repin";

    /// <summary>Whether the check continues after a bug that is not found, although each such bug is slow.</summary>
    public bool ReportsAllMisses { get; init; }

    /// <summary>Returns whether all bugs were found, and moves their pins to the runs that found them.</summary>
    public async Task<bool> RunAsync(IReadOnlyList<PlantedBug> bugs)
    {
        var found = 0;
        foreach (var bug in bugs)
        {
            if (await FindAsync(bug)) found++;
            else if (!ReportsAllMisses) break;
        }
        var seconds = Environment.CpuUsage.TotalTime.TotalSeconds;
        output.WriteLine($"= {found} of {bugs.Count} planted bugs found in {seconds:F0} s of CPU time");
        return found == bugs.Count;
    }

    private async Task<bool> FindAsync(PlantedBug bug)
    {
        var pin = gate.Pins.GetValueOrDefault(bug.Name);
        foreach (var run in gate.CandidatesFor(bug))
        {
            if (await find(bug, run) is not { } failure) continue;
            output.WriteLine($"{bug.Name} ({run}): {failure}");
            if (run != pin) output.WriteLine($"= The pin of {bug.Name} has moved. {Rewrite} records that.");
            gate.Pins[bug.Name] = run;
            return true;
        }
        var options = pin?.Options ?? (bug.IsMetamorphic ? "metamorphic" : "--seconds 40");
        output.WriteLine($"""
            {bug.Name}: NOT FOUND by the gate ({bug.What}).
              If a run has left {Gate.RunsFile}, restore it. If a change has moved the seeds:
              1. Search for a seed that fails: tools/simulate {$"{options} --runs 100".TrimStart()} --plant {bug.Name}
              2. Add a line with these options and --seed N to that file, without --runs and --plant.
              3. Run {Rewrite}
              If no seed fails, try other --workload or --faults options, and check whether a check has become weaker.
            """);
        return false;
    }
}
