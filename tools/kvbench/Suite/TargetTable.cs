using System.Diagnostics;

namespace KvStore.Bench.Suite;

/// <summary>Measures the rows of a benchmark in turn, and prints each result with its target and verdict.</summary>
/// <param name="heading">The sentence above the table, which describes the setup.</param>
/// <param name="reductions">
/// Descriptions of the options that are set below the full size that the targets assume.
/// </param>
internal sealed class TargetTable(string heading, IEnumerable<string> reductions)
{
    public bool HasEtcdColumn { get; init; }

    /// <summary>The name of the system that the benchmark compares with, which is the heading of its column.</summary>
    public string PeerName { get; init; } = "etcd";

    /// <summary>
    /// Logs each row's results as soon as they are known, and prints the table at the end. A row that fails does not
    /// stop the others, and an interrupted run prints the rows it has.
    /// </summary>
    /// <exception cref="BenchException">A row failed or missed its target.</exception>
    public async Task MeasureAsync<TRow>(TRow[] rows, Func<TRow, Task<List<TargetResult>>> measure, TextWriter output,
        CancellationToken interrupted) where TRow : struct, Enum
    {
        List<TargetResult> results = [];
        try
        {
            foreach (var row in rows)
            {
                var (name, clock, first) = (row.ToString().ToLowerInvariant(), Stopwatch.StartNew(), results.Count);
                Console.Error.WriteLine($"row {name}");
                try
                {
                    results.AddRange(await measure(row));
                }
                catch (Exception e)
                {
                    interrupted.ThrowIfCancellationRequested();
                    if (e is not BenchException) Console.Error.WriteLine(e);
                    results.Add(TargetResult.Failed(name, e));
                }
                foreach (var result in results[first..]) Console.Error.WriteLine(Line(result));
                Console.Error.WriteLine($"row {name} took {clock.Elapsed.TotalSeconds:N0} s");
            }
        }
        finally
        {
            Write(output, results);
        }
        if (results.Count(result => result.IsMet == false) is > 0 and var missed)
            throw new BenchException($"{missed} of {results.Count} targets were missed.");
    }

    private void Write(TextWriter output, List<TargetResult> results)
    {
        output.WriteLine($"\n{heading}");
        if (string.Join(", ", reductions) is { Length: > 0 } reduced)
            output.WriteLine($"This run is reduced: {reduced}.");
        output.WriteLine($"\n| load | measured |{(HasEtcdColumn ? $" {PeerName} |" : "")} target | target met |");
        output.WriteLine($"|---|---|{(HasEtcdColumn ? "---|" : "")}---|---|");
        foreach (var result in results) output.WriteLine(Line(result));
        output.WriteLine();
    }

    private string Line(TargetResult result) =>
        $"| {result.Load} | {result.Measured} |{(HasEtcdColumn ? $" {result.Etcd ?? "n/a"} |" : "")} {result.Target} "
        + $"| {result.IsMet switch { true => "yes", false => "no", _ => result.Target == "none" ? "" : "unknown" }} |";
}
