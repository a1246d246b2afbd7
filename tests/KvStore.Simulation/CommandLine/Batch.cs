namespace KvStore.Simulation.CommandLine;

/// <summary>
/// Implements <c>--batch</c>. Starting a simulator takes longer than a short run, so a script passes all of its command
/// lines to one process.
/// </summary>
internal static class Batch
{
    /// <summary>Runs each line of the standard input, and returns the highest exit code.</summary>
    public static async Task<int> RunAsync(string command, Func<string[], Task<int>> main)
    {
        var exitCode = 0;
        while (Console.ReadLine() is { } line)
        {
            Console.WriteLine($"{command} {line}");
            exitCode = Math.Max(exitCode, await main(line.Split(' ')));
        }
        return exitCode;
    }
}
