using System.Collections.Concurrent;

namespace KvStore.TestRunner;

/// <summary>Builds the solution, runs the test projects, and then runs the scripts.</summary>
internal sealed class Schedule(Selection selection, ILookup<PartKind, Part> parts, Launcher launcher, Report report)
{
    private static readonly PartKind[] SharedByLanes =
        [PartKind.CompilingScript, PartKind.RealTimeScript, PartKind.FaultRun, PartKind.LateFaultRun];

    private readonly Dictionary<PartKind, ConcurrentQueue<Part>> _waiting =
        SharedByLanes.ToDictionary(kind => kind, kind => new ConcurrentQueue<Part>(parts[kind]));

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
        await Task.WhenAll(
            RunEachAsync(PartKind.VirtualTimeProject, niceness: 5),
            RunEachAsync(PartKind.WaitingProject, niceness: 0),
            RunEachAsync(PartKind.RealTimeProject, niceness: 0));

        var otherPrograms = BuildOtherProgramsAsync();
        await Task.WhenAll(
            RunSimulationsAsync(otherPrograms),
            RunLaneAsync(PartKind.CompilingScript, programs, otherPrograms),
            RunLaneAsync(PartKind.FaultRun, programs, otherPrograms),
            RunLaneAsync(PartKind.RealTimeScript, programs, otherPrograms));

        if (await programs) await RunEachAsync(PartKind.LoneFaultRun, niceness: 0);
    }

    /// <summary>A lane that has finished its own kind of scripts takes scripts from the other lanes.</summary>
    private async Task RunLaneAsync(PartKind own, Task<bool> programs, Task otherPrograms)
    {
        if (!await programs) return;
        foreach (var kind in SharedByLanes.Prepend(own))
        {
            if (kind == PartKind.LateFaultRun) await otherPrograms;
            while (_waiting[kind].TryDequeue(out var part)) await RunPartAsync(part, niceness: 0);
        }
    }

    private async Task RunSimulationsAsync(Task otherPrograms)
    {
        await otherPrograms;
        await RunEachAsync(PartKind.VirtualTimeScript, niceness: 15);
    }

    private async Task BuildOtherProgramsAsync()
    {
        // The scripts that need these programs repeat a failed build, so the run continues after a failure.
        if (Runs("releases")) await BuildAsync("previous-release", niceness: 15, "build_previous_release");
        if (Runs("planted-bugs")) await BuildAsync("planted-programs", niceness: 15, "build_planted_programs");

        bool Runs(string name) => parts.SelectMany(kind => kind).Any(part => part.Name == name);
    }

    private async Task RunEachAsync(PartKind kind, int niceness)
    {
        foreach (var part in parts[kind]) await RunPartAsync(part, niceness);
    }

    private async Task RunPartAsync(Part part, int niceness)
    {
        var outcome = await launcher.RunAsync(part.Name, niceness, part.Command);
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
