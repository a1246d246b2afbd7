namespace KvStore.TestRunner;

/// <summary>
/// Starts each part as soon as its builds have succeeded and a lane is free. Builds come first, because other parts
/// wait for them. The longest tests follow, so that the run ends with short parts and leaves no core idle for long.
/// </summary>
internal sealed class Schedule(Selection selection, Part[] parts, Launcher launcher, Report report)
{
    // A node on the .NET runtime needs several CPU seconds to start. With more lanes, the nodes that start on a slow
    // host with two cores keep those of other parts from meeting their deadlines.
    private const int RealTimeLanes = 2;

    private const int VirtualTimeNiceness = 3;

    private readonly List<Part> _waiting =
    [
        .. parts.OrderBy(part => part.Kind != PartKind.Build).ThenBy(part => part.Kind == PartKind.Alone)
            .ThenByDescending(part => part.Seconds),
    ];

    private readonly Dictionary<Task<Outcome>, Part> _running = [];
    private readonly HashSet<string> _succeeded = [];
    private readonly string _solution = SolutionFilter.WriteFor(parts, launcher.RunDirectory);

    /// <summary>One simulation fills the time that the parts in real time leave idle. After them, two run.</summary>
    private int VirtualTimeLanes =>
        _waiting.Concat(_running.Values).Any(part => part.Kind == PartKind.RealTime) ? 1 : 2;

    /// <exception cref="OperationCanceledException">The run was interrupted, and no part is running.</exception>
    public async Task RunAsync()
    {
        try
        {
            for (StartReadyParts(); _running.Count > 0; StartReadyParts()) await ReportNextPartAsync();
        }
        finally
        {
            // After an interruption, the other parts still need the run's directory to stop their nodes.
            await Task.WhenAll(_running.Keys);
        }

        foreach (var part in _waiting.Where(part => part.Kind != PartKind.Build)) report.AddNotRun(part);
    }

    private void StartReadyParts()
    {
        while (_waiting.Find(part => IsBuilt(part) && HasLaneFor(part)) is { } part)
        {
            _waiting.Remove(part);

            var niceness = part.Kind == PartKind.VirtualTime ? VirtualTimeNiceness : 0;
            var command = part.Command(selection, _solution);
            if (part.Kind == PartKind.Build) launcher.Cpu.ChargeCompilerTo(part.Name);
            _running.Add(launcher.RunAsync(part.Name, niceness, part.TimeLimit, command), part);
        }
    }

    private async Task ReportNextPartAsync()
    {
        var finished = await Task.WhenAny(_running.Keys);
        var outcome = await finished;
        var part = _running[finished];

        _running.Remove(finished);
        if (part.Kind == PartKind.Build) launcher.Cpu.ChargeCompilerTo(CpuAccounts.Compiler);
        if (outcome.ExitCode == 0) _succeeded.Add(part.Name);

        if (part.Kind == PartKind.Build) report.AddBuild(outcome);
        else if (part.IsProject) report.AddProject(outcome);
        else report.AddScript(outcome);
    }

    private bool IsBuilt(Part part) => _succeeded.IsSupersetOf(part.Needs);

    private bool HasLaneFor(Part part)
    {
        return part.Kind switch
        {
            PartKind.Build => Running(PartKind.Build) == 0,
            PartKind.RealTime => Running(PartKind.RealTime) + Running(PartKind.Build) < RealTimeLanes,
            PartKind.VirtualTime => Running(PartKind.VirtualTime) < VirtualTimeLanes,
            _ => _running.Count == 0,
        };

        int Running(PartKind kind) => _running.Values.Count(other => other.Kind == kind);
    }
}
