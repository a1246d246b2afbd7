using System.CommandLine;
using KvStore.Simulation.FaultyDisks;
using KvStore.Simulation.Planting;

namespace KvStore.Simulation.DiskFaults;

/// <summary>The command line of <c>tools/simulate disks</c>.</summary>
internal static class DisksCommand
{
    private const int UsageError = 64, SeedMax = int.MaxValue / 2;

    /// <summary>Many more faults than a bug needs would hide each other.</summary>
    private const int AtOnceSpread = 4;

    private const string Help = """
        Runs clusters with the real storage engine on disks that corrupt, lose and misplace data.
        Exit codes: 0 passed, 1 a case has failed, 64 usage error.
        """;

    private static readonly ToolCommand Line = new("disks", Help);
    private static readonly Option<int>
        FromOption = Line.Number("--from", 1, 0, SeedMax, "Sets the first seed"),
        RunsOption = Line.Number("--runs", 100, 1, SeedMax, "The number of cases"),
        JobsOption = Line.Number("--jobs", 2, 1, 64, "The number of cases that run at once");
    private static readonly Option<int?>
        SeedOption = Line.OptionalNumber("--seed", 0, SeedMax, "Runs one case, and prints its steps and logs");
    private static readonly Option<string?> FileOption = Line.Choice<string?>("--file", null, [.. CaseSetup.FileFocuses],
        "Runs only the cases that put their faults into this kind of file");
    private static readonly Option<FileAge?> AgeOption = Line.Choice<FileAge?>("--age", null,
        [.. Enum.GetValues<FileAge>()], "Runs only the cases that choose among files of this age");
    private static readonly Option<DiskFaultKind?> FaultOption = Line.Choice<DiskFaultKind?>("--fault", null,
        [.. Enum.GetValues<DiskFaultKind>()], "Runs only the cases that have just this kind of fault");
    private static readonly Option<int?> AtOnceOption = Line.OptionalNumber("--at-once", 1, 128,
        $"Runs only the cases whose limit on the faults at once is from this number to {AtOnceSpread} times as many");
    private static readonly Option<bool> CrashOption =
        Line.Flag("--crash", "Runs only the cases that corrupt recent batches of the WALs after a crash of all nodes");
    private static readonly PlantOption Plant = new(Line);

    public static int Run(IReadOnlyList<string> args, TextWriter output, TextWriter errors)
    {
        try
        {
            string[] words = [.. args.Where(word => word is not ("--help" or "-h"))];
            var parsed = Line.ParseOrThrow(words);
            if (words.Length == args.Count) return Run(parsed, output) ? 0 : 1;

            Line.WriteHelp(output);
            return 0;
        }
        catch (UsageException wrong)
        {
            errors.WriteLine(wrong.Message);
            return UsageError;
        }
    }

    /// <exception cref="UsageException">The options are invalid.</exception>
    public static SeedRunner RunnerOf(string[] words)
    {
        var selects = SelectionOf(Line.ParseOrThrow(words));

        // FASTER needs the only worker of the thread pool, so a case gets its own thread. The caller must continue on
        // that worker, because the other simulators are repeatable only there.
        var ownThread = TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously;
        return new SeedRunner(seed => Task.Factory.StartNew(() => FailureOf((int)seed), CancellationToken.None,
            ownThread, TaskScheduler.Default))
        {
            Selects = seed => selects((int)seed),
        };

        static string? FailureOf(int seed) =>
            new CaseRunner(jobs: 1, trace: null).Run([seed]).Single() is { IsFailure: true } failed
                ? $"{failed.Outcome}: {failed.Detail}" : null;
    }

    /// <summary>Returns whether the options select a seed.</summary>
    private static Func<int, bool> SelectionOf(ParseResult parsed)
    {
        var (file, age) = (parsed.GetValue(FileOption), parsed.GetValue(AgeOption));
        var (fault, atOnce) = (parsed.GetValue(FaultOption), parsed.GetValue(AtOnceOption));
        var crashes = parsed.GetValue(CrashOption);
        if (crashes && file is not null) throw new UsageException("--crash and --file together select no seed");
        if (atOnce > CaseSetup.OtherFaultsAtOnceMax && fault is not (null or DiskFaultKind.FlippedBit))
            throw new UsageException($"--at-once {atOnce}: expected at most {CaseSetup.OtherFaultsAtOnceMax} for {fault}");

        return seed => ClusterCase.SetupOf(seed) is var setup
            && (!crashes || setup.CrashesWithIdleGroups)
            && (file is null || setup.Focus == file)
            && (age is null || setup.Age == age)
            && (fault is null || setup.OnlyFault == fault)
            && (atOnce is null || (setup.FaultsAtOnceMax >= atOnce && setup.FaultsAtOnceMax <= AtOnceSpread * atOnce));
    }

    private static bool Run(ParseResult parsed, TextWriter output)
    {
        Plant.Activate(parsed);

        if (parsed.GetValue(SeedOption) is { } seed)
        {
            var result = new CaseRunner(jobs: 1, trace: output).Run([seed]).Single();
            output.WriteLine(result);
            return !result.IsFailure;
        }

        var seeds = Enumerable.Range(parsed.GetValue(FromOption), SeedMax)
            .Where(SelectionOf(parsed)).Take(parsed.GetValue(RunsOption));
        return RunCases(new CaseRunner(parsed.GetValue(JobsOption), trace: null).Run(seeds), output);
    }

    private static bool RunCases(IEnumerable<CaseResult> cases, TextWriter output)
    {
        List<CaseResult> results = [];
        foreach (var result in cases)
        {
            if (result.Outcome >= Outcome.Operator) output.WriteLine(result);
            results.Add(result);
        }

        output.Write(OutcomeTable.Of(results));
        output.WriteLine($"= {results.Count} cases with {results.Sum(result => result.Faults.Count)} faults in "
            + $"{Environment.CpuUsage.TotalTime.TotalSeconds:F0} s of CPU time");
        return !results.Exists(result => result.IsFailure);
    }
}
