using KvStore.Metamorphic.Stack;
using KvStore.Shared.CommandLine;

namespace KvStore.Metamorphic.Contention;

/// <summary>The command line of <c>tools/simulate metamorphic contention [--from SEED] [--runs N]</c>.</summary>
internal static class ContentionCommand
{
    private const int Passed = 0, Failed = 1, UsageError = 64;

    public static async Task<int> RunAsync(string[] words, TextWriter output, TextWriter errors)
    {
        try
        {
            var arguments = new Arguments(words, ["runs", "from"], []);
            var first = arguments.Number("from", 0, uint.MaxValue) ?? 1;
            var (runs, passed) = (arguments.Number("runs", 1, uint.MaxValue) ?? 10, 0UL);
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

    private static async Task<bool> RunSeedAsync(ulong seed, TextWriter output)
    {
        try
        {
            using var cluster = new TestCluster(seed);
            var run = new ContentionRun(seed, cluster).RunAsync();
            await cluster.DriveAsync(run);
            output.WriteLine($"seed {seed}, {await run}");
            return true;
        }
        catch (Exception e)
        {
            output.WriteLine($"seed {seed} FAILED: {(e is ViolationException ? e.Message : e.ToString())}");
            output.WriteLine($"  repeat with: tools/simulate metamorphic contention --from {seed} --runs 1");
            return false;
        }
    }
}
