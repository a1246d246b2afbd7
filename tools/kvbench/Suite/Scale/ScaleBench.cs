using System.Globalization;

namespace KvStore.Bench.Suite.Scale;

/// <summary>Measures scaling out on real processes, and prints each result beside its target.</summary>
internal static class ScaleBench
{
    /// <exception cref="BenchException">A call failed, or a watch lost or repeated an event.</exception>
    public static void Run(Workspace workspace, TargetOptions options, TextWriter output)
    {
        output.WriteLine($"\nScaling out: all nodes on this machine, {Environment.ProcessorCount} cores.\n");
        output.WriteLine("| load | measured | target | target met |");
        output.WriteLine("|---|---|---|---|");
        var faults = new List<string>();
        foreach (var row in options.Rows<ScaleTarget>())
        {
            var result = MeasureAsync(workspace, options, row).GetAwaiter().GetResult();
            output.WriteLine($"| {Text(result.Load)} | {Text(result.Measured)} | {result.Target} | "
                + $"{(result is { IsMet: true, Fault: null } ? "yes" : "no")} |");
            if (result.Fault is { } fault) faults.Add($"{Text(result.Load)}: {fault}");
        }
        output.WriteLine();
        if (faults.Count > 0) throw new BenchException(string.Join('\n', faults));
    }

    private static Task<ScaleResult> MeasureAsync(Workspace workspace, TargetOptions options, ScaleTarget row) =>
        row switch
        {
            ScaleTarget.Move => MoveBench.RunAsync(workspace, options),
            ScaleTarget.Grow => GrowthBench.RunAsync(workspace, options),
            ScaleTarget.Hot => HotRangeBench.RunAsync(workspace),
            _ => ManyGroupsBench.RunAsync(workspace, options),
        };

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
