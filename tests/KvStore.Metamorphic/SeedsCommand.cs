using System.CommandLine;
using KvStore.Tools;

namespace KvStore.Metamorphic;

/// <summary>The command line of <c>tools/simulate metamorphic NAME [--from SEED] [--runs N]</c>.</summary>
/// <param name="run">Runs one seed, and returns its summary.</param>
internal sealed class SeedsCommand(string name, Func<ulong, Task<string>> run)
{
    private const int Passed = 0, Failed = 1, UsageError = 64;

    private static readonly ToolCommand Line = new("seeds");
    private static readonly Option<ulong>
        RunsOption = Line.Number<ulong>("--runs", 10, 1, uint.MaxValue),
        FromOption = Line.Number<ulong>("--from", 1, 0, uint.MaxValue);

    public async Task<int> RunAsync(string[] words, TextWriter output, TextWriter errors)
    {
        try
        {
            var parsed = Line.ParseOrThrow(words);
            var first = parsed.GetValue(FromOption);
            var (runs, passed) = (parsed.GetValue(RunsOption), 0UL);
            for (var seed = first; seed < first + runs; seed++)
                if (await RunSeedAsync(seed, output)) passed++;
            output.WriteLine($"{passed} of {runs} seeds passed");
            return passed == runs ? Passed : Failed;
        }
        catch (UsageException e)
        {
            errors.WriteLine(e.Message);
            return UsageError;
        }
    }

    private async Task<bool> RunSeedAsync(ulong seed, TextWriter output)
    {
        try
        {
            output.WriteLine($"seed {seed}, {await run(seed)}");
            return true;
        }
        catch (Exception e)
        {
            output.WriteLine($"seed {seed} FAILED: {(e is ViolationException ? e.Message : e.ToString())}");
            output.WriteLine($"  repeat with: tools/simulate metamorphic {name} --from {seed} --runs 1");
            return false;
        }
    }
}
