namespace KvStore.Simulation.Planting;

/// <summary>Implements <c>--plant</c> and <c>--plants</c> for the simulator and the metamorphic test.</summary>
internal static class PlantCommand
{
    private const int ExcerptLength = 160;

    /// <summary>Runs the <see cref="PinCheck"/>, and returns whether it has passed.</summary>
    /// <param name="names">The bugs to check, or "all".</param>
    /// <param name="repins">Whether to rewrite the pins afterwards.</param>
    /// <param name="isOwn">Whether it is this program's job to find a bug.</param>
    /// <param name="main">The program, which writes to the console and returns its exit code.</param>
    public static async Task<bool> CheckAsync(string names, bool repins, Func<PlantedBug, bool> isOwn,
        Func<string[], Task<int>> main)
    {
        var gate = Gate.Read();
        var bugs = names == "all" ? [.. Plants.All.Where(isOwn)] : Parse(names);
        if (bugs.FirstOrDefault(bug => !isOwn(bug)) is { } foreign)
            throw new UsageException($"--plants {foreign.Name}: another test finds this bug");
        var check = new PinCheck(gate, (bug, run) => FindAsync(bug, run, main), Console.Out)
        {
            ReportsAllMisses = repins,
        };
        var hasPassed = await check.RunAsync(bugs);
        if (!repins) return hasPassed;
        foreach (var removed in gate.Pins.Keys.Except(Plants.All.Select(bug => bug.Name)).ToList())
            gate.Pins.Remove(removed);
        gate.WritePins();
        foreach (var run in gate.UnpinnedSeeds) Console.WriteLine($"= No pin names this line of gate.txt: {run}");
        return hasPassed;
    }

    /// <exception cref="UsageException">A name is not known.</exception>
    public static IReadOnlyList<PlantedBug> Parse(string names)
    {
        try
        {
            return Plants.Parse(names);
        }
        catch (ArgumentException unknown)
        {
            throw new UsageException(unknown.Message);
        }
    }

    /// <summary>Makes the run through the program's command line, exactly as the gate does.</summary>
    private static async Task<string?> FindAsync(PlantedBug bug, GateRun run, Func<string[], Task<int>> main)
    {
        var console = Console.Out;
        using var printed = new StringWriter();
        Console.SetOut(printed);
        Plants.Set(bug);
        try
        {
            return (SimulationVerdict)await main(run.Arguments) switch
            {
                SimulationVerdict.Passed => null,
                SimulationVerdict.Wrong or SimulationVerdict.Stuck =>
                    string.Concat(printed.ToString().TakeWhile(each => !char.IsControl(each)).Take(ExcerptLength)),
                _ => throw new UsageException($"{Gate.RunsFile} has an invalid run: {run}"),
            };
        }
        finally
        {
            Plants.Set();
            Console.SetOut(console);
        }
    }
}
