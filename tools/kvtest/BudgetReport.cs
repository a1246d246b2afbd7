namespace KvStore.TestRunner;

/// <summary>
/// Compares the CPU time of each part with its budget. An exceeded budget is no failure, because CPU time varies.
/// </summary>
internal sealed class BudgetReport(CpuAccounts cpu, HostSpeed speed, Selection selection, Part[] table)
{
    /// <summary>A part is listed as over budget if it exceeds its budget by both margins.</summary>
    private const double MarginShare = 0.2, MarginSeconds = 2;

    /// <param name="previousBuild">The build of the previous release, if it ran.</param>
    public void Print(Outcome? previousBuild)
    {
        var used = cpu.SecondsByPart();
        var scaleOf = ScalesOf(previousBuild, used);
        var rows = table.Where(part => used.ContainsKey(part.Name)).OrderByDescending(part => used[part.Name]).ToList();

        Console.WriteLine($"{"CPU seconds",-34} {"used",6} {"scaled",6} {"budget",6}");
        foreach (var part in rows)
        {
            var budget = selection.Includes(part) ? $"{part.CpuSeconds}" : "-";
            Console.WriteLine($"{part.Name,-34} {used[part.Name],6:F0} {Scaled(part),6:F0} {budget,6}");
        }
        PrintMachine(used.Values.Sum());

        var budgeted = rows.FindAll(selection.Includes);
        var exceeding = budgeted.Where(part => IsOverBudget(Scaled(part), part.CpuSeconds))
            .Select(part => part.Name).DefaultIfEmpty("none");
        var meanScale = scaleOf(HostSpeed.WholeRun);
        Console.WriteLine($"Scaled by {meanScale:F2} on average, the parts with a budget used "
            + $"{budgeted.Sum(Scaled):F0} of their {budgeted.Sum(part => part.CpuSeconds)} CPU seconds.");
        Console.WriteLine($"More than {MarginShare:0%} over budget: {string.Join(' ', exceeding)}");

        double Scaled(Part part) => used[part.Name] * scaleOf(part.Name);
    }

    private static bool IsOverBudget(double seconds, int budget) =>
        seconds - budget > Math.Max(budget * MarginShare, MarginSeconds);

    /// <summary>
    /// The build of the previous release is constant work, so it shows the speed of the host during that build. Each
    /// part's scale also follows the changes of that speed. A run that reuses an earlier build is not scaled.
    /// </summary>
    private Func<string, double> ScalesOf(Outcome? previousBuild, Dictionary<string, double> used)
    {
        var hasCompiled = previousBuild is { ExitCode: 0 }
            && previousBuild.Log.Any(line => line.StartsWith("Building release", StringComparison.Ordinal));
        if (!hasCompiled) return _ => 1;

        var scale = table.First(part => part.Name == Part.PreviousBuild).CpuSeconds / used[Part.PreviousBuild];
        return part => scale * speed.During(part) / speed.During(Part.PreviousBuild);
    }

    private void PrintMachine(double sum)
    {
        var machine = cpu.MachineSeconds;
        var capacity = cpu.Elapsed.TotalSeconds * Environment.ProcessorCount;

        Console.WriteLine($"The parts used {sum:F0} CPU seconds, {sum / machine:0%} of the machine's {machine:F0}.");
        Console.WriteLine($"The cores were idle for {Math.Max(1 - machine / capacity, 0):0%} of the run.");
    }
}
