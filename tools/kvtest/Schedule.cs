using System.Collections.Concurrent;

namespace KvStore.TestRunner;

/// <summary>
/// Builds the solution, runs the test projects, and then runs the scripts. At most three lanes run parts in real time.
/// The parts in virtual time have a low priority, and use the CPU time that those lanes leave idle.
/// </summary>
internal sealed class Schedule(Selection selection, ILookup<PartKind, Part> parts, Turns turns, Launcher launcher,
    Report report)
{
    private static readonly PartKind[] SharedByLanes =
        [PartKind.CompilingScript, PartKind.RealTimeScript, PartKind.FaultRun, PartKind.LateFaultRun];

    private readonly Dictionary<PartKind, ConcurrentQueue<Part>> _waiting =
        Enum.GetValues<PartKind>().ToDictionary(kind => kind, kind => new ConcurrentQueue<Part>(parts[kind]));

    public async Task RunAsync()
    {
        await launcher.ChoosePrioritiesAsync();
        // This build starts the compiler server with a low priority. Later builds use the same server, so they too
        // yield the CPU to the tests that run in real time.
        var analyzers = selection.RunsAnalyzers ? "true" : "false";
        if (!await BuildAsync("build", niceness: 5, $"build_for_tests {selection.Solution} {analyzers}")) return;
        Environment.SetEnvironmentVariable("RunAnalyzers", "false");

        var programs = SharedByLanes.Append(PartKind.LoneFaultRun).Any(parts.Contains)
            ? BuildAsync("programs", niceness: 10, "build_product")
            : Task.FromResult(true);
        await Task.WhenAll(programs, RunPartsAsync(programs));
    }

    private async Task RunPartsAsync(Task<bool> programs)
    {
        var virtualProjects = RunEachAsync(PartKind.VirtualTimeProject, niceness: 5);
        var projects = Task.WhenAll(virtualProjects,
            RunEachAsync(PartKind.WaitingProject, niceness: 0),
            RunEachAsync(PartKind.RealTimeProject, niceness: 0));
        var otherPrograms = BuildOtherProgramsAsync(after: virtualProjects);
        await Task.WhenAll(projects, RunSimulationsAsync(after: otherPrograms), RunLanesAsync());
        // A part that did not fit beside the others may fit now, if they needed less time than their budgets.
        await RunLanesAsync();
        if (await programs) await RunEachAsync(PartKind.LoneFaultRun, niceness: 0);

        Task RunLanesAsync() => Task.WhenAll(RunLaneAsync(PartKind.CompilingScript), RunLaneAsync(PartKind.FaultRun),
            RunLaneAsync(PartKind.RealTimeScript));

        // A lane that has finished its own kind of scripts takes those of the other lanes, and then the optional ones.
        async Task RunLaneAsync(PartKind own)
        {
            await projects;
            if (!await programs) return;
            foreach (var kind in SharedByLanes.Prepend(own))
            {
                if (kind == PartKind.LateFaultRun) await otherPrograms;
                await RunEachAsync(kind, niceness: 0);
            }
            while (turns.Take() is { } part) await RunPartAsync(part, niceness: 0);
        }
    }

    /// <summary>A simulation uses one core. Without priorities, a second would slow the parts in real time.</summary>
    private async Task RunSimulationsAsync(Task after)
    {
        await after;
        await Task.WhenAll(Enumerable.Range(0, launcher.MachineIsBusy ? 1 : 2)
            .Select(_ => RunEachAsync(PartKind.VirtualTimeScript, niceness: 15)));
    }

    private async Task BuildOtherProgramsAsync(Task after)
    {
        await after;
        // The scripts that need these programs repeat a failed build, so the run continues after a failure.
        if (Runs("releases", "faults-upgrade"))
            await BuildAsync("previous-release", niceness: 15, "build_previous_release");
        if (Runs("planted-bugs", "stack")) await BuildAsync("planted-programs", niceness: 15, "build_planted_programs");

        bool Runs(params string[] names) => parts.SelectMany(kind => kind).Any(part => names.Contains(part.Name));
    }

    private async Task RunEachAsync(PartKind kind, int niceness)
    {
        while (_waiting[kind].TryDequeue(out var part)) await RunPartAsync(part, niceness);
    }

    private async Task RunPartAsync(Part part, int niceness)
    {
        var outcome = await launcher.RunAsync(part.Name, niceness, part.Command(selection.Mode));
        turns.MarkFinished(part);
        if (part.IsProject) report.AddProject(outcome);
        else report.AddScript(outcome);
    }

    /// <summary>Calls a function of tools/lib.sh, and returns whether it succeeded.</summary>
    private async Task<bool> BuildAsync(string name, int niceness, string call)
    {
        var outcome = await launcher.RunAsync(name, niceness,
            ["bash", "-o", "pipefail", "-c", $". tools/lib.sh; {call}"]);
        report.AddBuild(outcome);
        return outcome.ExitCode == 0;
    }
}
