using System.CommandLine;
using System.Globalization;
using KvStore.Jepsen.Runs;

namespace KvStore.Jepsen.Suite;

/// <summary>
/// The <c>suite</c> command, which executes a table of fault runs. A failed run keeps its history, logs and data, and
/// the remaining runs still take place.
/// </summary>
internal static class SuiteCommand
{
    public const string Usage = "suite [GROUP] [--seed N]";
    private const int SeedMax = 1_000_000_000;

    /// <summary>Whether a run exposes a violation depends on the timing of real processes, so it is repeated.</summary>
    private const int ViolationAttemptsMax = 3;

    private static readonly ToolCommand Line = new("suite");
    private static readonly Option<int> SeedOption = Line.Number("--seed", 1, 0, SeedMax);
    private static readonly Option<string?>
        TableOption = Line.Text("--table"),
        PreviousOption = Line.Text("--previous"),
        PlantedOption = Line.Text("--planted");

    /// <returns>The exit code: 0 if every run had its expected outcome, otherwise 1.</returns>
    /// <exception cref="UsageException">An option or a line of the table is invalid.</exception>
    public static async Task<int> RunAsync(string[] rest, TextWriter output, CancellationToken cancellationToken)
    {
        var group = rest is [[not '-', ..] first, ..] ? first : null;
        var parsed = Line.ParseOrThrow(rest[(group is null ? 0 : 1)..]);
        var table = SuiteRun.Parse(File.ReadLines(parsed.GetValue(TableOption)
            ?? throw new UsageException("--table is missing; expected the path of jepsen/suite.txt")));
        if (group is not null && !table.Exists(run => run.Group == group))
            throw new UsageException($"{group}: there is no such group; expected one of "
                + string.Join(", ", table.Select(run => run.Group).Distinct()));
        var seed = parsed.GetValue(SeedOption);
        var failed = 0;
        // A run's seed depends on its position in the whole table, so it is the same when its group runs alone.
        foreach (var (index, run) in table.Index().Where(row => group is null || row.Item.Group == group))
        {
            var line = string.Join(' ', run.Command);
            var command = run.Command.Select(word => word switch
            {
                "{previous}" => parsed.GetValue(PreviousOption), "{planted}" => parsed.GetValue(PlantedOption),
                _ => word,
            });
            if (run.Condition == SuiteCondition.Root && !Environment.IsPrivilegedProcess)
                output.WriteLine($"skipped {line}: it needs root");
            else if (command.Contains(null))
                output.WriteLine($"skipped {line}: its server has not been built");
            else if (!await PassesAsync(run, [.. command.OfType<string>()], seed + index, output, cancellationToken))
                failed++;
        }
        return failed == 0 ? 0 : 1;
    }

    private static async Task<bool> PassesAsync(SuiteRun run, string[] words, int seed, TextWriter output,
        CancellationToken cancellationToken, int attempt = 1)
    {
        string[] command = words.Contains("--seed")
            ? words : [.. words, "--seed", seed.ToString(CultureInfo.InvariantCulture)];
        var directory = Path.GetFullPath(Path.Combine(RunCommand.ResultsDirectory(),
            FormattableString.Invariant($"{DateTime.UtcNow:yyyyMMdd-HHmmss}-{run.Group}-{seed}")));
        using var log = new StringWriter(CultureInfo.InvariantCulture);
        var writer = TextWriter.Synchronized(log);
        // The command and the directory are printed first, so that they are known even if the run hangs or crashes.
        output.WriteLine($"tools/jepsen {string.Join(' ', command)} (writing to {directory})");
        var exitCode = await Commands.RunAsync(
            [.. command, command[0] == "soak" ? "--directory" : "--out", directory], writer, writer, cancellationToken);
        var lines = log.ToString().TrimEnd().Split('\n');
        if (!run.Accepts(exitCode, lines[^1]))
        {
            if (run.Condition == SuiteCondition.Violation && exitCode == 0 && attempt < ViolationAttemptsMax)
            {
                Directory.Delete(directory, recursive: true);
                output.WriteLine($"= {string.Join(' ', command)}: no violation in attempt {attempt}");
                return await PassesAsync(run, words, seed + 1, output, cancellationToken, attempt + 1);
            }
            output.WriteLine(log);
            output.WriteLine($"FAILED: tools/jepsen {string.Join(' ', command)}. The evidence is in {directory}.");
            cancellationToken.ThrowIfCancellationRequested();
            return false;
        }
        Directory.Delete(directory, recursive: true);
        output.WriteLine($"= {string.Join(' ', command)}: {lines.Last(line => !line.Contains(directory))}");
        return true;
    }
}
